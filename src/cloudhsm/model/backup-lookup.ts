/** Reads the records of CloudHSM backups from the database. */

import type { AccountRegion } from '@lockholm/base/ids';
import { accountRegionPrefix } from '@lockholm/base/ids';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll, scanIntactFirst, scanSkippingDamage } from '@lockholm/platform/database/scan-all';
import { invalidRequest, resourceNotFound } from '../errors.ts';
import { type BackupRecord, backupRowId, hsmBackupTable, type StoredBackup } from './backup.ts';

/** Looks up backup rows within one account and Region. */
export class Backups {
  readonly #rows: Rows;
  constructor(rows: Rows) {
    this.#rows = rows;
  }

  get(accountRegion: AccountRegion, id: string): Promise<StoredBackup | undefined> {
    return this.#rows.get(hsmBackupTable, backupRowId(accountRegion, id));
  }

  /** Yields all backups of the account and Region, including destroyed ones, sorted by id. */
  all(accountRegion: AccountRegion): AsyncIterable<StoredBackup> {
    return scanAll(this.#rows, hsmBackupTable, accountRegionPrefix(accountRegion));
  }

  /**
   * Yields the backups of one account, or of all accounts, in every Region. If a row is damaged, the
   * iteration throws after it has yielded all intact rows.
   */
  everywhere(account = ''): AsyncIterable<StoredBackup> {
    return scanIntactFirst(this.#rows, hsmBackupTable, account);
  }

  /**
   * Yields the backups of all accounts, skipping damaged rows. Use it only if each backup is handled
   * independently.
   */
  intact(): AsyncIterable<StoredBackup> {
    return scanSkippingDamage(this.#rows, hsmBackupTable, '');
  }

  /** Returns the cluster's backups, newest first. Copies from other Regions are excluded. */
  async ofCluster(accountRegion: AccountRegion, clusterId: string): Promise<readonly StoredBackup[]> {
    const found = [];
    for await (const each of this.all(accountRegion))
      if (each.value.clusterId === clusterId && each.value.source === undefined) found.push(each);
    return found.sort((a, b) => b.value.created - a.value.created);
  }

  /** Returns the records of the cluster's backups in no order, like `ofCluster`, but skips damaged rows. */
  async intactOf(cluster: AccountRegion & { readonly id: string }): Promise<readonly BackupRecord[]> {
    const records: BackupRecord[] = [];
    for await (const { value } of scanSkippingDamage(
      this.#rows,
      hsmBackupTable,
      accountRegionPrefix(cluster),
    ))
      if (value.clusterId === cluster.id && value.source === undefined) records.push(value);
    return records;
  }
}

/** Returns the CloudHsmResourceNotFoundException for a missing or destroyed backup. */
const noBackup = (id: string) =>
  resourceNotFound(`The backup ${id} was not found. Check the ID and the Region.`);

/** Returns the record. Throws CloudHsmInvalidRequestException unless the backup is READY. */
export function requireReady({ value }: StoredBackup): BackupRecord {
  if (value.state === 'READY') return value;
  throw invalidRequest(
    `The backup ${value.id} is in state ${value.state}; only one that is READY can be used.`,
  );
}

/**
 * Returns the row that was read for `id`. Throws CloudHsmResourceNotFoundException if it is missing or
 * deleted.
 */
export function requireBackup(found: StoredBackup | undefined, id: string): StoredBackup {
  if (found === undefined || found.value.state === 'DELETED') throw noBackup(id);
  return found;
}
