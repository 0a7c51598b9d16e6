/**
 * Stores the records of legal orders (an authority's demands to disclose a tenant's data) that tenants and
 * the custody report may read. A tenant's notice of an order can be delayed. No database row exists until
 * notice is given, so readers of these tables need no filter to respect the delay.
 */

import { hash } from 'node:crypto';
import type { AccountId } from '@lockholm/base/ids';
import type { Rows } from '../../database/rows-contract.ts';
import { scanAll } from '../../database/scan-all.ts';
import { defineTable } from '../../database/table.ts';

/** What an order demands, and on whose authority. */
export type OrderTerms = {
  readonly id: string;
  readonly account: AccountId;
  readonly authority: string;
  /** The authority's jurisdiction, as in custody declarations: `US`. */
  readonly jurisdiction: string;
  readonly basis: string;
  /** The hexadecimal SHA-256 of the document that was served. */
  readonly documentHash: string;
  /** The public key (an age recipient) to which disclosed data is encrypted for the authority. */
  readonly recipient: string;
  /** Each entry is `s3://BUCKET/PREFIX` or an ARN. */
  readonly scope: readonly string[];
  /** The number of ciphertexts that came with the order. */
  readonly ciphertexts: number;
};

/** An order of which the account has been notified. Times are in milliseconds since the epoch. */
export type Notice = OrderTerms & { readonly approved: number; readonly noticed: number };

/**
 * The table options for order records. Orders are evidence, so they survive the reset of a `--dev` server,
 * and a backup must not lose them.
 */
export const orderRecords = {
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: 'none',
} as const;

/** The notices of orders, keyed by `<account>/<order>`. */
export const noticeTable = defineTable<Notice>({ name: 'order-notice', ...orderRecords });

/** Returns the orders of which the account has had notice, oldest first. */
export async function noticedOrders(rows: Rows, account: AccountId): Promise<readonly Notice[]> {
  const all = await Array.fromAsync(scanAll(rows, noticeTable, `${account}/`), ({ value }) => value);
  return all.sort((a, b) => a.noticed - b.noticed);
}

export type Disclosed = Pick<OrderTerms, 'id' | 'account' | 'authority' | 'jurisdiction'>;

/**
 * One row for each item, resource and key whose content an order disclosed, keyed by `<hash of
 * name>/<order>`.
 */
export const disclosedTable = defineTable<Disclosed>({ name: 'order-disclosed', ...orderRecords });

/**
 * Returns the id prefix of the rows in `disclosedTable` for one name. `name` is an ARN, `<ARN>/<item>`, or a
 * result of `serviceKeyName` or `resourcesName`.
 */
export const disclosedPrefix = (name: string): string => `${hash('sha256', name, 'hex')}/`;

/** Names the keys that services hold for an account, such as the root key of its S3 encryption. */
export const serviceKeyName = (account: AccountId): string => `service keys of ${account}`;

/**
 * Names all resources of an account other than buckets. They share one name, because a copy of such a
 * resource does not record its source.
 */
export const resourcesName = (account: AccountId): string => `resources of ${account}`;
