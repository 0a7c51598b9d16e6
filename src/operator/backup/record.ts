/**
 * Rows of table `backup`, keyed by backup id. Every backup that was started has one, so that the custody report can
 * list the backups that still contain key material that was destroyed later.
 */

import { randomUUID } from 'node:crypto';
import { basename, dirname } from 'node:path';
import { HSM_BACKUPS_FOLDER } from '../../hsm-host/files.ts';
import type { Rows, Stored } from '../../platform/database/rows-contract.ts';
import { scanAll } from '../../platform/database/scan-all.ts';
import { defineTable } from '../../platform/database/table.ts';
import type { SavedCluster } from '../../services/cloudhsm/index.ts';
import type { Manifest } from './manifest.ts';

export interface BackupRecord {
  readonly id: string;
  /** Absolute, on the server. */
  readonly path: string;
  /** Milliseconds since the epoch. Key material destroyed before this time is not in the backup. */
  readonly created: number;
  readonly status: 'Running' | 'Complete' | 'Failed' | 'Deleted';
  /** Set when the backup completes. */
  readonly holds?: BackupFacts;
  /** When the backup was recorded as complete, in milliseconds since the epoch. It contains nothing newer. */
  readonly completed?: number;
  /** Only when deleted. */
  readonly deleted?: Deletion;
  /** Only when failed. */
  readonly failure?: string;
}

/** Records of backups: when and where each was made, and what is in it. */
export const backupTable = defineTable<BackupRecord>({
  name: 'backup',
  sinceSchema: 1,
  backup: 'sync',
  onReset: 'keep',
  token: 'none',
  files: 'none',
});
export interface Deletion {
  /** Milliseconds since the epoch. */
  readonly time: number;
  /** `removed`: Lockholm removed the files. `declared`: an operator declared that no copy is left. */
  readonly how: 'removed' | 'declared';
  /** The id of its journal entry. */
  readonly eventId: string;
}
export interface BackupFacts {
  /** The position of the store. */
  readonly position: string;
  /** The number of journal entries. */
  readonly journalSize: number;
  readonly epoch: number;
  readonly domainKeys: readonly number[];
  readonly bytes: number;
  /** The number of S3 objects, whose content is not backed up. Absent in older records. */
  readonly objects?: number;
  /** Ids of the HSM cluster backups that were copied. This and `clusters` are absent in older records. */
  readonly hsmBackups?: readonly string[];
  readonly clusters?: readonly SavedCluster[];
}

/** Returns a unique id that sorts by time, such as `20261124T154512Z-1a2b3c4d`. */
export function newBackupId(now: number): string {
  const time = new Date(now).toISOString().replace(/[-:]|\.\d+/g, '');
  return `${time}-${randomUUID().slice(0, 8)}`;
}

/** Summarises a manifest for the backup's record. */
export const factsOf = ({
  store,
  journal,
  domain,
  files,
  objects = 0,
  clusters = [],
}: Manifest): BackupFacts => ({
  position: store.position,
  journalSize: journal.end,
  epoch: domain.epoch,
  domainKeys: domain.keys,
  bytes: files.reduce((sum, { size }) => sum + size, 0),
  objects,
  hsmBackups: files
    .filter(({ path }) => dirname(path) === HSM_BACKUPS_FOLDER)
    .map(({ path }) => basename(path)),
  clusters,
});

/** Returns the record of a backup in any status, or undefined if the id is unknown. */
export const getBackup = (rows: Rows, id: string): Promise<Stored<BackupRecord> | undefined> =>
  rows.get(backupTable, id);

/** Returns all backup records, oldest first. */
export const listBackups = (rows: Rows): Promise<readonly Stored<BackupRecord>[]> =>
  Array.fromAsync(scanAll(rows, backupTable, ''));
