/** Load from fio's nbd engine. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { cpuSeconds } from './cpu.ts';
import type { Measurement } from './measure.ts';

export interface FioJob {
  readonly pattern: 'randread' | 'randwrite' | 'read' | 'write';
  readonly blockBytes: number;
  readonly depth: number;
  readonly sizeBytes: number;
  /** Follows each write with a flush, and doubles the depth, so that as many writes are in flight. */
  readonly flushes?: boolean;
  /** Without it, the job covers its size once. */
  readonly seconds?: number;
}

/** Runs the job on each Unix socket at once, and counts the CPU time of the process `server`. */
export async function runFio(job: FioJob, sockets: readonly string[], server: number): Promise<Measurement> {
  const before = cpuSeconds(server) ?? 0;
  const { stdout } = await promisify(execFile)(
    'fio',
    [
      ...['--output-format=json', '--group_reporting', '--thread', '--ioengine=nbd'],
      ...[`--rw=${job.pattern}`, `--bs=${job.blockBytes}`, `--size=${job.sizeBytes}`],
      ...(job.flushes ? ['--fsync=1', `--iodepth=${2 * job.depth}`] : [`--iodepth=${job.depth}`]),
      ...(job.seconds === undefined ? [] : ['--time_based', `--runtime=${job.seconds}`]),
      ...sockets.flatMap((socket) => ['--name=job', `--uri=nbd+unix:///?socket=${socket}`]),
    ],
    { timeout: 1000 * (120 + (job.seconds ?? 0)), killSignal: 'SIGKILL' },
  );
  const cpu = (cpuSeconds(server) ?? 0) - before;
  const [result] = JSON.parse(stdout.slice(stdout.indexOf('{'))).jobs;
  const { total_ios: answers, runtime, iops, clat_ns: latency } = result[job.pattern.replace('rand', '')];
  return {
    answers,
    seconds: runtime / 1000,
    requestsPerSecond: iops,
    requestsPerCpuSecond: cpu > 0 ? answers / cpu : undefined,
    p50Ms: latency.percentile['50.000000'] / 1e6,
    p99Ms: latency.percentile['99.000000'] / 1e6,
    maxMs: latency.max / 1e6,
    // fio stops at the first error, and the call above then rejects.
    errors: 0,
    firstError: '',
  };
}
