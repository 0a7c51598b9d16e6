/**
 * CPU seconds of processes and all their descendants: user and system time of /proc/<pid>/stat,
 * proc_pid_stat(5).
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';

/** USER_HZ, the unit of utime and stime: 100 on every Linux that Node runs on. */
const TICKS_PER_SECOND = 100;

interface ProcessTime {
  readonly pid: number;
  readonly parent: number;
  readonly ticks: number;
  readonly reapedTicks: number;
}

const readProcess = (pid: number, file = `/proc/${pid}/stat`): ProcessTime | undefined => {
  try {
    const stat = readFileSync(file, 'latin1');
    // Fields after the command's name, which may hold spaces and parentheses: the first is field 3.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    const sum = (at: number) => Number(fields[at]) + Number(fields[at + 1]);
    return { pid, parent: Number(fields[1]), ticks: sum(11), reapedTicks: sum(13) };
  } catch {
    return undefined; // The process has exited.
  }
};

/** Returns these processes and their descendants. */
const readTree = (roots: readonly number[]): ProcessTime[] => {
  const processes = readdirSync('/proc')
    .filter((name) => /^[0-9]+$/.test(name))
    .flatMap((name) => readProcess(Number(name)) ?? []);
  const tree = new Set(roots);
  for (let size = 0; size !== tree.size; ) {
    size = tree.size;
    for (const { pid, parent } of processes) if (tree.has(parent)) tree.add(pid);
  }
  return processes.filter(({ pid }) => tree.has(pid));
};

/** Returns the CPU seconds used by these processes and their descendants, or undefined without /proc. */
export const cpuSeconds = (...roots: readonly number[]): number | undefined => {
  if (!existsSync('/proc/self/stat')) return undefined;
  // PostgreSQL's processes end when their connections are idle, and their time then moves to their parent.
  const ticks = readTree(roots).reduce((sum, process) => sum + process.ticks + process.reapedTicks, 0);
  return ticks / TICKS_PER_SECOND;
};

/** Returns the CPU seconds used by the main thread of a process, or undefined if the process has exited. */
export function mainThreadSeconds(pid: number): number | undefined {
  const thread = readProcess(pid, `/proc/${pid}/task/${pid}/stat`);
  return thread && thread.ticks / TICKS_PER_SECOND;
}

/** Returns the peak resident memory of a process since its start. */
export function peakMibOfProcess(pid: number): number {
  const peak = /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'));
  return Math.round(Number(peak?.[1]) / 1024);
}

/** Like `peakMibOfProcess`, but returns 0 if the process has exited. */
export function peakMibIfRunning(pid: number): number {
  try {
    // The status of a zombie has no memory figures.
    return peakMibOfProcess(pid) || 0;
  } catch {
    return 0;
  }
}

/** Returns the sum of the peaks of a process and its running descendants. The peaks need not coincide. */
export const peakMibOfTree = (root: number): number =>
  readTree([root]).reduce((sum, { pid }) => sum + peakMibIfRunning(pid), 0);

/** Returns the peak resident memory of the largest child of the supervisor, which is the API process. */
export function peakMib(pid: number): number {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ');
  return Math.max(...children.map(Number).map(peakMibOfProcess));
}
