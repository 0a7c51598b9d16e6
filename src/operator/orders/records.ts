/**
 * The tables of legal orders (which disclose a tenant's content to an authority) and their items. Only the
 * operator can read them. Tenants see only the records in platform/service/custodians/notices.ts.
 */

import { createHash } from 'node:crypto';
import { ServiceError } from '@lockholm/base/errors';
import type { Region } from '@lockholm/base/ids';
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import type { GivenCiphertext } from '@lockholm/kms';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { defineTable } from '@lockholm/platform/database/table';
import { type OrderTerms, orderRecords } from '@lockholm/platform/service/custodians/notices';
import type { DisclosureItem, Withholding } from '@lockholm/platform/service/disclosure';
import { schedulerOf } from '@lockholm/platform/service/jobs';
import type { ArchiveName } from './archive-store.ts';

/**
 * The totals of an order: the items with content, the withheld items (`statements`), and the content's size.
 */
export type Tally = { content: number; statements: number; bytes: number };

export const orderStates = ['open', 'rejected', 'approved', 'produced'] as const;

/** A legal order. Times are in milliseconds since the epoch. */
export interface Order {
  readonly terms: OrderTerms;
  readonly state: (typeof orderStates)[number];
  readonly opened: number;
  /** The totals and the hash of the list of items. */
  readonly list: Tally & { readonly hash: string };
  /** When the tenant must be notified. Absent if the notice is not delayed. */
  readonly noticeDue?: number;
  /** The ids of the approved actions: the production, then each further delay. */
  readonly actions: readonly string[];
  readonly approved?: number;
  /** When the tenant was notified. */
  readonly noticed?: number;
  readonly rejection?: string;
  readonly archive?: Tally & { readonly sha256: string };
  /** Counts the attempts to produce the archive. Only the last one can complete the order. */
  readonly attempt?: number;
}

/** An item as the approvers saw it. It never changes. */
export interface ListedItem extends DisclosureItem {
  /** The ARN of the resource, or of the key of a ciphertext that the authority supplied. */
  readonly resource: string;
  readonly region: Region;
  readonly ciphertext?: GivenCiphertext;
  readonly withheld?: Withholding;
}

export interface OrderItem {
  readonly listed: ListedItem;
  /**
   * The record of the read, committed before the first byte enters an archive. `keys` are the ARNs of the KMS
   * keys that were used.
   */
  readonly read?: {
    readonly time: number;
    readonly keys: readonly string[];
    /** Set if the read is only assumed, because a restore may have lost its record. */
    readonly assumed?: true;
  };
  /** Whether the tenant's log has the read. */
  readonly isPublished?: boolean;
  /** The reason why the item could not be produced after all. */
  readonly failed?: Withholding;
}

export const orderTable = defineTable<Order>({ name: 'legal-order', ...orderRecords });
/**
 * The items of all orders. The audit log need not track these rows, because the order's row has their hash.
 */
export const itemTable = defineTable<OrderItem>({ name: 'order-item', ...orderRecords, isDeciding: false });

export const archiveName = ({ terms, attempt = 0 }: Order): ArchiveName => ({ order: terms.id, attempt });

export const MAX_ITEMS = 999_999;

/** Formats an item's number, which starts at 1. */
export const itemNumber = (number: number): string => String(number).padStart(6, '0');
export const itemRowId = (order: string, number: number): string => `${order}/${itemNumber(number)}`;
export const itemsOf = (rows: Rows, order: string) => scanAll(rows, itemTable, `${order}/`);

/** Returns the item's full name, which for an object is its ARN. */
export const itemName = ({ resource, name }: ListedItem): string =>
  name === '' ? resource : `${resource}/${name}`;

export async function requireOrder(rows: Rows, id: string): Promise<Stored<Order>> {
  const found = await rows.get(orderTable, id);
  if (found === undefined)
    throw new ServiceError('NotFoundException', `There is no order ${id}. To see all: lockholm orders list`);
  return found;
}

/** Counts and hashes the stored list of an order. */
export async function summariseList(rows: Rows, order: string): Promise<Order['list']> {
  const tally = { content: 0, statements: 0, bytes: 0 };
  const hash = createHash('sha256');
  for await (const { value } of itemsOf(rows, order)) {
    hash.update(`${canonicalJson(value.listed)}\n`);
    tally[value.listed.withheld ? 'statements' : 'content'] += 1;
    if (!value.listed.withheld) tally.bytes += value.listed.size;
  }
  return { ...tally, hash: hash.digest('hex') };
}

export type OrderJob = 'produce-order' | 'notice-order' | 'clear-order';

/**
 * Returns the change that schedules a job for an order. The payload names the account, so that the job waits
 * while the account is suspended after a restore.
 */
export const scheduleJob = (kind: OrderJob, { id, account }: OrderTerms, due: number) =>
  schedulerOf<Record<OrderJob, { account: string }>>()(kind, id, { account }, due);
