/** A turn is one measurement: a new load process runs against one server while CPU time is recorded. */
import { type ChildProcess, fork } from 'node:child_process';
import { cpuSeconds } from './cpu.ts';
import type { LoadMessage, LoadResult, Span } from './load-contract.ts';
import { benchPath } from './paths.ts';

export interface Measurement extends LoadResult {
  readonly requestsPerSecond: number;
  /** Successful requests per CPU second of the measured processes; undefined if CPU time is unavailable. */
  readonly requestsPerCpuSecond: number | undefined;
  /** The server's highest resident memory since its start, if the group measures it. */
  readonly peakBytes?: number;
}

/**
 * Selects whose CPU time is counted: the server (by process id) with its descendants, the load process, or
 * both.
 */
export interface Measured {
  readonly server?: number | readonly number[];
  readonly load?: boolean;
}

const WARM_UP_MS = 500;

/** Returns the durations of a turn that measures for `seconds` after half a second of warm-up. */
export const spanOf = (seconds: number): Span => ({ warmUpMs: WARM_UP_MS, measureMs: seconds * 1000 });

/**
 * Runs `plan` in `program`, a file in bench/ that calls runLoad. Calls `measuring` after the warm-up. Rejects
 * if the program exits without a result.
 */
export const measureTurn = <Plan extends Span>(
  program: string,
  plan: Plan,
  measured: Measured,
  env: Readonly<Record<string, string>> = {},
  measuring?: () => void,
): Promise<Measurement> =>
  new Promise((resolve, reject) => {
    const load = fork(benchPath(program), { env: { ...process.env, ...env } });
    const cpu = () => cpuSeconds(...pids(load, measured));
    let cpuBefore: number | undefined;
    let turn: Measurement | undefined;
    load.on('message', (message: LoadMessage) => {
      if (message.type === 'ready') load.send(plan);
      else if (message.type === 'measuring') {
        cpuBefore = cpu();
        measuring?.();
      } else turn = turnOf(message.result, cpuBefore, cpu());
    });
    load.on('error', reject);
    load.on('exit', (code) => {
      if (turn) resolve(turn);
      else reject(new Error(`the load process ended with ${code} and no result`));
    });
  });

const pids = ({ pid }: ChildProcess, { server, load = false }: Measured): readonly number[] =>
  [server, load ? pid : undefined].flat().filter((each) => each !== undefined);

const turnOf = (result: LoadResult, before: number | undefined, after: number | undefined): Measurement => {
  const cpu = before === undefined || after === undefined ? undefined : after - before;
  return {
    ...result,
    requestsPerSecond: result.answers / result.seconds,
    requestsPerCpuSecond: cpu === undefined || cpu <= 0 ? undefined : result.answers / cpu,
  };
};
