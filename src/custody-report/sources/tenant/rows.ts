/**
 * A read-only view of the database that shows only one account's rows, for that tenant's custody report. A
 * read fails on a damaged row that may be the account's, because an answer without the row could understate
 * access. Damaged rows of other accounts are skipped.
 */

import type { AccountId } from '@lockholm/base/ids';
import { type Export, exportsOf } from '@lockholm/kms';
import { findUserKeyAccount, ownsEntity } from '@lockholm/platform/auth/damaged-owners';
import type { ScanOptions } from '@lockholm/platform/database/contract';
import { type DamagedRow, isDamaged } from '@lockholm/platform/database/damage';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import { getPastDamage } from '@lockholm/platform/database/scan-all';
import type { Table } from '@lockholm/platform/database/table';
import { bucketsByAccount, bucketTable } from '@lockholm/s3';
import { encryptedTypes } from '../encrypted-types.ts';

/**
 * How a table's rows are attributed to an account: by the start of the ID, by the member `account`, or by the
 * bucket that starts the ID. `server` rows are visible to all accounts.
 */
type Ownership = 'id' | 'member' | 'bucket' | 'server';

const tables: Readonly<Record<Ownership, readonly string[]>> = {
  id: [
    ...[
      'account',
      'iam-name',
      'hsm-cluster',
      'hsm-backup',
      'hsm-machine',
      'export-receipt',
      'key-store',
      'external-key-store',
      'store-credential',
    ],
    ...['key', 'material', 'import-key', 'lineage', 'alias', 'alias-by-key', 'grant', 'grant-by-grantee'],
    ...['s3-root', 'bucket-by-account', 'public-access-block', 'volume-defaults', 'xks-proxy'],
    ...['key-id', 'migration-record'],
    ...encryptedTypes.map(({ table }) => table.name),
  ],
  member: ['iam', 'access-key', 'bucket', 'order-notice', 'order-disclosed'],
  bucket: ['object', 'object-version', 'upload', 'upload-part'],
  server: ['setting', 'custodian-rules', 'backed-up-pool', 'content-provider'],
};

/**
 * Returns how a table's rows are attributed. Throws for a table that is not listed, because showing it could
 * leak data, and hiding it could turn an answer into "No".
 */
function ownershipOf(table: string): Ownership {
  const found = Object.entries(tables).find(([, names]) => names.includes(table));
  if (found === undefined) throw new Error(`the owners of the rows of table ${table} are not defined`);
  return found[0] as Ownership;
}

/**
 * The prefix of the lineage rows (the history of key material) that are keyed by hash:
 * `arrival/<hash>/<account>/...`.
 */
const ARRIVAL = 'arrival/';

/** The prefix of the lineage rows by which an import is traced to an HSM: `export/<hash>`. */
const EXPORT = 'export/';

const refuse = (): Promise<never> =>
  Promise.reject(new Error("a tenant's view supports only get, scan and tallies"));

export function rowsOfAccount(rows: Rows, account: AccountId): Rows {
  const ownsBucket = async (id: string): Promise<boolean> =>
    (await get(bucketTable, id.split('/')[0] ?? '')) !== undefined;

  const ownsExport = async ({ lineage, wrappedHash }: Export): Promise<boolean> =>
    (await exportsOf(rows, account, lineage)).some((each) => each.wrappedHash === wrappedHash);

  function mayBeOwn(table: string, { id, value }: Stored<unknown> | DamagedRow): boolean | Promise<boolean> {
    const by = ownershipOf(table);
    if (table === 'lineage' && id.startsWith(EXPORT))
      return value === undefined || ownsExport(value as Export);
    if (by === 'id') return id.split('/')[id.startsWith(ARRIVAL) ? 2 : 0] === account;
    if (by !== 'member') return by === 'server' || ownsBucket(id);
    return value === undefined
      ? mayOwnDamaged(table, id)
      : (value as { readonly account?: string }).account === account;
  }

  /**
   * Whether a damaged row may be the account's. Its member `account` cannot be trusted, so the owner is
   * determined from other rows.
   */
  async function mayOwnDamaged(table: string, id: string): Promise<boolean> {
    if (table === 'bucket') return (await rows.get(bucketsByAccount, `${account}/${id}`)) !== undefined;
    if (table === 'iam') return ownsEntity(rows, account, id);
    if (table === 'access-key') return ((await findUserKeyAccount(rows, id)) ?? account) === account;
    return table !== 'order-notice' || id.startsWith(`${account}/`);
  }

  /** Returns the row if it is the account's. Rejects if the row is damaged and may be the account's. */
  async function ifOwn<T>(
    table: Table<T>,
    row: Stored<T> | DamagedRow | undefined,
  ): Promise<Stored<T> | undefined> {
    if (row === undefined || !(await mayBeOwn(table.name, row))) return undefined;
    return isDamaged(row) ? ifOwn(table, await rows.get(table, row.id)) : row;
  }

  async function get<T>(table: Table<T>, id: string): Promise<Stored<T> | undefined> {
    ownershipOf(table.name);
    return ifOwn(table, await getPastDamage(rows, table, id));
  }

  /**
   * Fills the page with the account's rows, so that neither its length nor its cursor depends on other
   * accounts.
   */
  async function scan<T>(
    table: Table<T>,
    prefix: string,
    options: ScanOptions,
  ): Promise<readonly Stored<T>[]> {
    const by = ownershipOf(table.name);
    const { limit } = options;
    const own: Stored<T>[] = [];
    for (let range = options; ; ) {
      const page = await rows.scanPastDamage(table, prefix || (by === 'id' ? account : ''), range);
      for (const row of page) {
        const found = await ifOwn(table, row);
        if (found !== undefined) own.push(found);
      }
      const after = page[limit - 1]?.id;
      if (after === undefined || own.length >= limit) return own.slice(0, limit);
      range = { after, limit };
    }
  }

  /**
   * Returns a bucket's tallies, the running counts of its objects by key. The owner is checked after the
   * read, because another account can take the name at any time.
   */
  async function tallies(bucket: string): ReturnType<Rows['tallies']> {
    const found = await rows.tallies(bucket);
    return (await ownsBucket(bucket)) ? found : undefined;
  }

  return {
    get,
    scan,
    scanPastDamage: scan,
    tallies,
    peek: () => undefined,
    getTogether: refuse,
    count: refuse,
    commit: refuse,
  };
}
