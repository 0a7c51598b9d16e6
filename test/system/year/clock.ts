/**
 * The clock of the year. The soak and all that it starts run under clock.c, so the programs are unchanged,
 * and Node's timers, OpenSSL and PostgreSQL all see the same time.
 *
 * A skip waits until every process is idle, because it ends each deadline that is pending. The pace of the
 * year therefore depends on the work.
 */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { waitForSuccess } from '../../support/polling.ts';
import { descendantsOf } from '../chaos/processes.ts';
import { options } from './options.ts';

export const HOUR_MS = 3_600_000;

/** Compiles the library into a folder that sandboxed processes can read. Returns the variables to use it. */
export function compileClock(folder: string) {
  const [library, file] = [join(folder, 'clock.so'), join(folder, 'clock')];
  writeFileSync(file, new Uint32Array(1));
  const names = [`-DLIBRARY="${library}"`, `-DCLOCK_FILE="${file}"`];
  const source = join(import.meta.dirname, 'clock.c');
  execFileSync('cc', ['-O2', '-shared', '-fPIC', ...names, '-o', library, source, '-ldl']);
  return { LD_PRELOAD: library, YEAR_CLOCK: file };
}

let skippedSeconds = 0;

/** Returns the milliseconds that have really passed since this process began. */
export const realTime = (): number => performance.now() - skippedSeconds * 1000;

function advance(seconds: number): void {
  skippedSeconds += seconds;
  writeFileSync(process.env.YEAR_CLOCK ?? '', Uint32Array.of(skippedSeconds), { flag: 'r+' });
}

/** Whether a thread runs, waits for a core or waits for the disk: proc_pid_stat(5). */
const isBusy = (pid: number, thread: number | string): boolean =>
  /\) [RD] /.test(readFileSync(`/proc/${pid}/task/${thread}/stat`, 'utf8'));

/** How often the main thread of a process has left its core: proc_pid_status(5). */
const switchesOf = (pid: number): string =>
  readFileSync(`/proc/${pid}/status`, 'utf8')
    .match(/ctxt_switches:\s+\d+/g)
    ?.join() ?? '';

/**
 * Work can move from a thread that was not yet looked at to one that was, so none may run meanwhile. Nodes
 * poll too often for that, so they need only be asleep at each look.
 */
function isIdle(): boolean {
  const pids = descendantsOf(process.pid).slice(1);
  const isAnyMainBusy = () => pids.some((pid) => isBusy(pid, pid));
  const isAnyBusy = () => pids.some((pid) => readdirSync(`/proc/${pid}/task`).some((id) => isBusy(pid, id)));
  try {
    if (isAnyMainBusy()) return false;
    if (options.nodes) return !isAnyBusy() && !isAnyMainBusy();
    const before = pids.map(switchesOf);
    return !isAnyBusy() && !isAnyMainBusy() && pids.every((pid, i) => switchesOf(pid) === before[i]);
  } catch {
    // A process or a thread has just ended.
    return false;
  }
}

/** Returns false if there is still work after `ms` real milliseconds. */
async function becomesIdle(ms: number): Promise<boolean> {
  for (const began = realTime(); !isIdle(); await sleep(100)) if (realTime() - began > ms) return false;
  return true;
}

/**
 * Waits long enough for a snapshot and a pruning of the backup, which a skip would interrupt. It then gives
 * up, because on a busy machine some process always waits for a core.
 */
export async function awaitIdle(): Promise<void> {
  await becomesIdle(30_000);
}

/** Moves all clocks ahead, once no process has work to do. */
export async function skip(ms: number): Promise<void> {
  await awaitIdle();
  advance(Math.round(ms / 1000));
}

/**
 * Repeats `attempt` until it does not throw, and returns its result. Between attempts it waits until all
 * processes are idle, and skips a second. The timeout counts only real time.
 */
export function eventually<T>(what: string, attempt: () => Promise<T> | T): Promise<T> {
  let attempts = 0;
  const skipAndAttempt = async () => {
    if (attempts++ > 0 && (await becomesIdle(3000))) advance(1);
    return attempt();
  };
  return waitForSuccess(what, skipAndAttempt, { pauseMs: 50, now: realTime });
}
