/** Reads clusters from the database, and counts them for the limits of an account. */

import type { AccountRegion } from '@lockholm/base/ids';
import { accountRegionPrefix } from '@lockholm/base/ids';
import { toAccountOfId } from '@lockholm/platform/database/charges';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { scanAll, scanIntactFirst, scanSkippingDamage } from '@lockholm/platform/database/scan-all';
import { defineTable } from '@lockholm/platform/database/table';
import { resourceNotFound } from '../errors.ts';
import { clusterRowId, clusterTable, type StoredCluster } from './cluster.ts';

/**
 * Rows that serialize quota checks. Every change that counts towards a quota writes the row
 * `<account>/<region>`, so that concurrent changes conflict. Backup copies write `<account>/copies`, and new
 * machines write `<account>/machines`. The table also has the rows of key-lists/stored-lists.ts.
 */
export const hsmLimitTable = defineTable<Record<string, never>>({
  name: 'hsm-limit',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  // Access or the custody report depends on these rows, so the audit log tracks their state.
  isDeciding: true,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  // Each row counts towards its account's storage limit.
  charges: toAccountOfId,
});

/** Looks up cluster rows. It never writes: callers commit the changes. */
export class Clusters {
  readonly #rows: Rows;
  constructor(rows: Rows) {
    this.#rows = rows;
  }

  get(accountRegion: AccountRegion, id: string): Promise<StoredCluster | undefined> {
    return this.#rows.get(clusterTable, clusterRowId(accountRegion, id));
  }

  /** Yields all clusters of the account and Region, including deleted ones, sorted by id. */
  all(accountRegion: AccountRegion): AsyncIterable<StoredCluster> {
    return scanAll(this.#rows, clusterTable, accountRegionPrefix(accountRegion));
  }

  /** Returns the clusters of the account and Region that are not deleted. A quota limits their number. */
  async present(accountRegion: AccountRegion): Promise<readonly StoredCluster[]> {
    const found = [];
    for await (const each of this.all(accountRegion)) if (each.value.state !== 'DELETED') found.push(each);
    return found;
  }

  /**
   * Yields the clusters of one account, or of all accounts, in every Region. If a row is damaged, the
   * iteration throws after it has yielded all intact rows.
   */
  everywhere(account = ''): AsyncIterable<StoredCluster> {
    return scanIntactFirst(this.#rows, clusterTable, account);
  }

  /**
   * Yields the clusters of one account and Region, or of all accounts, skipping damaged rows. Use it only if
   * each cluster is handled independently.
   */
  intact(accountRegion?: AccountRegion): AsyncIterable<StoredCluster> {
    return scanSkippingDamage(
      this.#rows,
      clusterTable,
      accountRegion ? accountRegionPrefix(accountRegion) : '',
    );
  }

  /**
   * Counts clusters and HSMs. A commit that adds one MUST include `change`, which conflicts with concurrent
   * additions.
   */
  async counted({ account, region }: AccountRegion): Promise<ClusterCounts> {
    const id = `${account}/${region}`;
    // Read this row before the clusters, so that a commit between the two reads causes a conflict.
    const limit = await this.#rows.get(hsmLimitTable, id);
    const present = await this.present({ account, region });
    return {
      clusters: present.length,
      hsms: present.reduce((sum, { value }) => sum + value.hsms.length, 0),
      change: hsmLimitTable.upsert(id, limit, {}),
    };
  }
}

/** The numbers of clusters and HSMs that an account has in a Region. */
export interface ClusterCounts {
  readonly clusters: number;
  readonly hsms: number;
  readonly change: RowsChange;
}

/**
 * Returns the row that was read for `id`. Throws CloudHsmResourceNotFoundException if it is missing or
 * deleted.
 */
export function requireCluster(found: StoredCluster | undefined, id: string): StoredCluster {
  if (found === undefined || found.value.state === 'DELETED')
    throw resourceNotFound(`The cluster ${id} was not found. Check the ID and the Region.`);
  return found;
}
