/**
 * A group compares contenders on the same operations. One of them is the yardstick, the baseline for the
 * ratios.
 */
import type { Measurement } from '../harness/measure.ts';
import type { OperationName } from '../harness/options.ts';
import type { Workbench } from '../harness/workbench.ts';

export interface Subject {
  readonly name: string;
  turn(seconds: number): Promise<Measurement>;
}

/** The measurements that produce one table of the report. */
export interface Trial {
  readonly operation: OperationName;
  /** Requests in flight. */
  readonly connections: number;
  readonly payloadBytes?: number;
  /** The spec of the key that is used or created, if the group compares specs. */
  readonly keySpec?: string;
  readonly subjects: readonly Subject[];
}

export interface Group {
  readonly name: string;
  /** The baseline that `contenders` are compared with. It is always measured if it is available. */
  readonly yardstick: string;
  readonly contenders: readonly string[];
  /**
   * The contenders that are Lockholm. Errors from them or the yardstick invalidate the figures and fail the
   * run.
   */
  readonly ours: readonly string[];
  readonly operations: readonly OperationName[];
  /** Replaces the default duration of each unmeasured first turn. */
  readonly warmUpSeconds?: number;
  /** Starts the group's servers and returns its trials. The workbench stops the servers. */
  prepare(bench: Workbench): Promise<readonly Trial[]>;
}
