/** Samples of what processes and folders use, and the check that this follows the live data. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';

/** Sizes are in bytes. */
export interface Sample {
  readonly day: number;
  /** The resident memory of all processes, without the program files that they share. */
  readonly memory: number;
  readonly openFiles: number;
  /** The data folder; on nodes also the database, the bucket of objects and the volume host's folder. */
  readonly data: number;
  readonly backup: number;
  /** The content of the objects, volumes and snapshots that tenants have. */
  readonly live: number;
  /** The same three measures for the tenants' machines together. */
  readonly tenantMemory: number;
  readonly tenantOpenFiles: number;
  readonly tenantData: number;
}

/** Counts allocated blocks, because volumes are sparse files. A file may vanish while `du` runs. */
export function bytesIn(...folders: readonly string[]): number {
  const script = 'du --summarize --total --block-size=1 "$@" 2> /dev/null | tail -n 1';
  return Number.parseInt(execFileSync('sh', ['-c', script, 'sh', ...folders]).toString(), 10);
}

const sumOver = (pids: readonly number[], measure: (pid: number) => number): number =>
  pids.reduce((sum, pid) => {
    try {
      return sum + measure(pid);
    } catch {
      // The process has just ended.
      return sum;
    }
  }, 0);

export const memoryOf = (pids: readonly number[]): number =>
  sumOver(pids, (pid) => {
    const [, kibibytes = 0] = /RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'latin1')) ?? [];
    return Number(kibibytes) * 1024;
  });

export const openFilesOf = (pids: readonly number[]): number =>
  sumOver(pids, (pid) => readdirSync(`/proc/${pid}/fd`).length);

/** By this day every retention has been reached. The longest is that of HSM backups, with 90 days. */
const LEVEL_DAY = 120;
const MONTH = 30;
const MAX_GROWTH = 1.3;
/**
 * The measures, each with the growth that it is allowed on top. A few small things never expire, such as the
 * audit log of each HSM and the records of deleted keys.
 */
const ALLOWANCES = [
  ['memory', 0],
  ['openFiles', 0],
  ['data', 2 ** 21],
  ['backup', 2 ** 21],
  ['tenantMemory', 0],
  ['tenantOpenFiles', 0],
  ['tenantData', 2 ** 21],
] as const;

/**
 * The tenants keep about as much in every month, so each measure must level off too. This compares the median
 * of the latest month with the peak before LEVEL_DAY. A peak is needed because a restart lowers the memory.
 */
export function checkGrowth(samples: readonly Sample[]): void {
  const early = samples.filter(({ day }) => day < LEVEL_DAY);
  if (samples.length < early.length + MONTH) return;
  for (const [measure, allowance] of ALLOWANCES) {
    const peak = Math.max(...early.map((sample) => sample[measure]));
    const latest = samples.slice(-MONTH).map((sample) => sample[measure]);
    const median = latest.sort((a, b) => a - b)[MONTH / 2] ?? 0;
    assert.ok(median <= MAX_GROWTH * peak + allowance, `${measure} has grown from ${peak} to ${median}`);
  }
}
