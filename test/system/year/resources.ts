/** Samples of what processes and folders use, and the check that this follows the live data. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { tileTable } from '../../../src/platform/audit/tree-rows.ts';
import { KEEP_CHANGES } from '../../../src/platform/database/contract.ts';
import type { Sizes, Storage } from './storage.ts';

/** Sizes are in bytes. */
export interface Sample {
  readonly day: number;
  /** The resident memory of all processes, without the program files that they share. */
  readonly memory: number;
  readonly openFiles: number;
  /** The data folder; on nodes also the database, the bucket of objects and the volume host's folder. */
  readonly data: number;
  /** The tables of PostgreSQL's change feed, which `data` does not include. */
  readonly changeFeed: number;
  readonly backup: number;
  /** The hashes of the audit log that are rows, until 65,536 of them become a bundle. */
  readonly newHashes: number;
  /** The backup without the copy of those hashes that each snapshot has. */
  readonly restOfBackup: number;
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

/** Returns the folder of a file of the backup, or for a copy in a folder, that of its original. */
const kindOf = (name: string): string => name.replace(/^files\/..\/([\w-]+)\+.*/, '$1').replace(/\/.*/, '');

/** Returns the bytes of the backup by kind of file, and of the database by table. */
export async function measureParts(storage: Storage) {
  const [files, tables] = await Promise.all([storage.backup.list(), storage.measureTables()]);
  const kinds = Map.groupBy(files, ([name]) => kindOf(name));
  const parts: Sizes = [
    ...kinds.entries().map(([kind, all]) => [`backup ${kind}`, totalOf(all)] as const),
    ...tables.map(([table, bytes]) => [`table ${table}`, bytes] as const),
  ];
  const newHashes = new Map(tables).get(tileTable.name) ?? 0;
  return { parts, newHashes, snapshots: kinds.get('snapshots')?.length ?? 0 };
}

export const totalOf = (sizes: Sizes): number => sizes.reduce((sum, [, bytes]) => sum + bytes, 0);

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

/** By this day every retention has been reached. HSM backups last 90 days, and their records 30 more. */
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
  ['restOfBackup', 2 ** 21],
  ['tenantMemory', 0],
  ['tenantOpenFiles', 0],
  ['tenantData', 2 ** 21],
] as const;
/** A bundle's worth of hashes in base64, with their ids and the few rows of higher levels. */
const MAX_NEW_HASHES = 3 * 2 ** 20;
/** A commit of these tenants takes about 350 bytes. As much again is allowed for dead rows and free space. */
const MAX_CHANGE_FEED = KEEP_CHANGES * 700;

/**
 * The tenants keep about as much in every month, so each measure must level off too. This compares the median
 * of the latest month with the peak before LEVEL_DAY. A peak is needed because a restart lowers the memory.
 *
 * The new hashes of the audit log and the change feed are limited by a count, which these tenants need most
 * of the year to reach. So the first months do not show their peaks, and they have fixed limits instead.
 */
export function checkGrowth(samples: readonly Sample[]): void {
  const { newHashes = 0, changeFeed = 0 } = samples.at(-1) ?? {};
  assert.ok(newHashes <= MAX_NEW_HASHES, `${newHashes} bytes of hashes have not become a bundle`);
  assert.ok(changeFeed <= MAX_CHANGE_FEED, `the change feed has grown to ${changeFeed} bytes`);
  const early = samples.filter(({ day }) => day < LEVEL_DAY);
  if (samples.length < early.length + MONTH) return;
  for (const [measure, allowance] of ALLOWANCES) {
    const peak = Math.max(...early.map((sample) => sample[measure]));
    const latest = samples.slice(-MONTH).map((sample) => sample[measure]);
    const median = latest.sort((a, b) => a - b)[MONTH / 2] ?? 0;
    assert.ok(median <= MAX_GROWTH * peak + allowance, `${measure} has grown from ${peak} to ${median}`);
  }
}
