/** Summarizes the rounds as medians, and as ratios to the yardstick in the same round. */
import { availableParallelism, cpus, release, type as systemType } from 'node:os';
import type { Measurement } from './measure.ts';
import type { OperationName } from './options.ts';

export interface Row {
  readonly contender: string;
  readonly requestsPerSecond: number;
  /**
   * The median of the per-round ratios of this contender's rate to the yardstick's; undefined without a
   * yardstick.
   */
  readonly ofYardstick: number | undefined;
  readonly requestsPerCpuSecond: number | undefined;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** Over all rounds. */
  readonly maxMs: number;
  readonly errors: number;
  readonly firstError: string;
  readonly rounds: readonly Measurement[];
}

export interface Table {
  readonly group: string;
  readonly operation: OperationName;
  /** Requests in flight. */
  readonly connections: number;
  /** The size of the payload, if an operation has one. */
  readonly payloadBytes: number | undefined;
  readonly keySpec: string | undefined;
  /** The contender that the others are compared with. */
  readonly yardstick: string;
  readonly rows: readonly Row[];
}

export interface Report {
  readonly date: string;
  readonly machine: {
    readonly cpu: string;
    readonly cores: number;
    readonly system: string;
    readonly node: string;
  };
  readonly options: { readonly seconds: number; readonly rounds: number };
  readonly firstAnswerSeconds: Readonly<Record<string, number>>;
  readonly skipped: Readonly<Record<string, string>>;
  readonly tables: readonly Table[];
}

export const currentMachine = (): Report['machine'] => ({
  cpu: cpus()[0]?.model ?? 'unknown processor',
  cores: availableParallelism(),
  system: `${systemType()} ${release()}`,
  node: process.versions.node,
});

/**
 * Returns the value below which `share` (0 to 1) of the values lie, interpolated linearly; 0 for an empty
 * list.
 */
export const quantile = (values: readonly number[], share: number): number => {
  const sorted = values.toSorted((a, b) => a - b);
  const index = (sorted.length - 1) * share;
  const low = sorted[Math.floor(index)] ?? 0;
  const high = sorted[Math.ceil(index)] ?? 0;
  return low + (high - low) * (index - Math.floor(index));
};

/** Returns the median, or 0 for an empty list. */
export const median = (values: readonly number[]): number => quantile(values, 0.5);

const ratios = (rounds: readonly Measurement[], yardstick: readonly Measurement[]): readonly number[] =>
  rounds.flatMap(({ requestsPerSecond }, round) => {
    const beside = yardstick[round]?.requestsPerSecond ?? 0;
    return beside === 0 ? [] : [requestsPerSecond / beside];
  });

const medianOfAny = (values: readonly number[]): number | undefined =>
  values.length === 0 ? undefined : median(values);

/**
 * Combines a contender's rounds into one row. `yardstick` must be empty or have the same rounds in the same
 * order.
 */
export const summarise = (
  contender: string,
  rounds: readonly Measurement[],
  yardstick: readonly Measurement[],
): Row => ({
  contender,
  requestsPerSecond: median(rounds.map((turn) => turn.requestsPerSecond)),
  ofYardstick: medianOfAny(ratios(rounds, yardstick)),
  requestsPerCpuSecond: medianOfAny(rounds.flatMap((turn) => turn.requestsPerCpuSecond ?? [])),
  p50Ms: median(rounds.map((turn) => turn.p50Ms)),
  p99Ms: median(rounds.map((turn) => turn.p99Ms)),
  maxMs: Math.max(...rounds.map((turn) => turn.maxMs)),
  errors: rounds.reduce((sum, turn) => sum + turn.errors, 0),
  firstError: rounds.find((turn) => turn.firstError !== '')?.firstError ?? '',
  rounds,
});
