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
const LEVEL_FROM_DAY = 100;
const WINDOW = 30;
const MAX_GROWTH = 1.5;
const MEASURES = [
  ...(['memory', 'openFiles', 'data', 'backup'] as const),
  ...(['tenantMemory', 'tenantOpenFiles', 'tenantData'] as const),
];

/**
 * The tenants keep about as much in every month, so each measure must level off too. This compares the median
 * of the latest month with that of the first month after LEVEL_FROM_DAY.
 */
export function checkGrowth(samples: readonly Sample[]): void {
  const level = samples.filter(({ day }) => day >= LEVEL_FROM_DAY);
  if (level.length < 2 * WINDOW) return;
  for (const measure of MEASURES) {
    const [first = 0, last = 0] = [level.slice(0, WINDOW), level.slice(-WINDOW)].map(
      (month) => month.map((sample) => sample[measure]).sort((a, b) => a - b)[WINDOW / 2],
    );
    assert.ok(last <= MAX_GROWTH * first, `${measure} has grown from ${first} to ${last}`);
  }
}
