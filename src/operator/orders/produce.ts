/**
 * Produces the encrypted archive of an approved legal order. Plaintext exists only in memory. After a crash
 * or a failure, the job starts again from the first item, because the key of a partial archive is not stored.
 */

import { createHash, type Hash } from 'node:crypto';
import { ensureIdentity } from '@lockholm/audit-tree/identity';
import { encryptStreamToRecipient } from '@lockholm/base/crypto/age';
import { assertDefined } from '@lockholm/base/ids';
import { MIB } from '@lockholm/base/lru-cache';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import { actionTable } from '@lockholm/platform/service/custodians/actions';
import type { Withholding } from '@lockholm/platform/service/disclosure';
import { createTarPacker } from 'modern-tar';
import { ArchiveWriter } from './archive.ts';
import { commitOrder, orderEvent } from './events.ts';
import { giveNotice, recordRead } from './notice.ts';
import type { OrderParts } from './parts.ts';
import { readItem } from './read-item.ts';
import {
  archiveName,
  itemsOf,
  itemTable,
  type Order,
  orderTable,
  requireOrder,
  summariseList,
} from './records.ts';

export async function produceArchive(parts: OrderParts, id: string, signal: AbortSignal): Promise<void> {
  const { value: order } = await requireOrder(parts.rows, id);
  if (order.state === 'produced') return;
  if (order.state !== 'approved') return parts.archives.remove(archiveName(order));
  if (order.noticeDue === undefined) await giveNotice(parts, id, parts.clock.now(), signal);
  if (await wasRestored(parts, order)) return abandon(parts, order, signal);
  if ((await summariseList(parts.rows, id)).hash !== order.list.hash)
    throw new Error('the stored list is not the one that was approved');
  const begun = await beginAttempt(parts, id);
  const name = archiveName(begun);
  await parts.archives.remove(name);
  await parts.archives.requireSpace(name, order.list.bytes);
  const archive = await writeArchive(parts, begun, signal).catch(async (error: unknown) => {
    await parts.archives.remove(name);
    throw error;
  });
  // A failed commit may still have been applied, so leave the archive. The next run decides whether to remove
  // it.
  await finish(parts, begun, 'OrderProduced', { state: 'produced', archive });
}

/**
 * Starts a new attempt. After this commit no earlier attempt can complete the order, so their archives can be
 * removed.
 */
const beginAttempt = (parts: OrderParts, id: string): Promise<Order> =>
  retryConflicts(async () => {
    const stored = await requireApproved(parts, id);
    const order = { ...stored.value, attempt: (stored.value.attempt ?? 0) + 1 };
    await parts.rows.commit(orderTable.update(stored, order));
    return order;
  });

/** Whether the server was restored after the order's approval. Every restore changes the audit log's id. */
async function wasRestored({ rows }: OrderParts, { actions: [id = ''] }: Order): Promise<boolean> {
  const { statement } = assertDefined(await rows.get(actionTable, id), 'approved action').value;
  return statement.log !== (await ensureIdentity(rows)).log;
}

/**
 * Rejects an order that was approved before a restore. In the time that the restore lost, the order may have
 * been rejected, or its archive handed over. So the order does not run again, and the tenant's notice shows
 * every item as possibly read.
 */
async function abandon(parts: OrderParts, order: Order, signal: AbortSignal): Promise<void> {
  const { id } = order.terms;
  for await (const { id: item, value } of itemsOf(parts.rows, id)) {
    signal.throwIfAborted();
    const { withheld, protection } = value.listed;
    const keys = protection.by === 'kms' ? [protection.keyArn] : [];
    if (!withheld && !value.read)
      await recordRead(parts, id, item, { time: parts.clock.now(), keys, assumed: true });
  }
  const rejection = 'The server was restored after the approval. If the order still applies, open it again.';
  await finish(parts, order, 'OrderAbandoned', { state: 'rejected', rejection });
  await parts.archives.remove(archiveName(order));
}

const finish = (
  parts: OrderParts,
  { terms, attempt }: Order,
  event: `Order${string}`,
  { state, ...details }: Pick<Order, 'state' | 'archive' | 'rejection'>,
) =>
  retryConflicts(async () => {
    const stored = await requireApproved(parts, terms.id);
    if (stored.value.attempt !== attempt) throw new Error('a later attempt has begun');
    const change = orderTable.update(stored, { ...stored.value, state, ...details });
    await commitOrder(parts, change, orderEvent(parts, stored.value, event, details));
  });

/** Throws if the order was rejected while the job ran. The next run then removes its files. */
async function requireApproved({ rows }: OrderParts, id: string) {
  const stored = await requireOrder(rows, id);
  if (stored.value.state !== 'approved') throw new Error('the order is no longer approved');
  return stored;
}

async function writeArchive(parts: OrderParts, order: Order, signal: AbortSignal) {
  const { readable, controller } = createTarPacker();
  const encrypted = await encryptStreamToRecipient(order.terms.recipient, readable);
  const archive = new ArchiveWriter(controller);
  parts.progress.set(order.terms.id, archive.tally);
  const hash = createHash('sha256');
  const saving = parts.archives.save(archiveName(order), hashed(encrypted, hash, signal));
  const packing = addItems(parts, order, archive);
  try {
    await Promise.all([saving, packing]);
    return { ...archive.tally, sha256: hash.digest('hex') };
  } catch (error) {
    // Abort the stream, because the writer and the packer may each be waiting for the other.
    controller.error(error);
    await Promise.allSettled([saving, packing]);
    throw error;
  }
}

async function addItems(parts: OrderParts, order: Order, archive: ArchiveWriter): Promise<void> {
  for await (const item of itemsOf(parts.rows, order.terms.id)) {
    const { listed, failed } = item.value;
    const current = await requireApproved(parts, order.terms.id);
    const statement = await archive.add(
      listed,
      whileApproved(parts, order, readItem(parts, current.value, item)),
    );
    if (!listed.withheld && (statement || failed)) await recordFailure(parts, item.id, statement);
  }
  await archive.finish(order);
}

/**
 * Yields the chunks, and throws if the order is rejected meanwhile. Reading a single volume can take hours.
 */
async function* whileApproved(parts: OrderParts, { terms }: Order, chunks: AsyncIterable<Uint8Array>) {
  let unchecked = 0;
  for await (const chunk of chunks) {
    yield chunk;
    unchecked += chunk.length;
    if (unchecked < MIB) continue;
    await requireApproved(parts, terms.id);
    unchecked = 0;
  }
}

const recordFailure = ({ rows }: OrderParts, id: string, failed: Withholding | undefined) =>
  retryConflicts(async () => {
    const stored = assertDefined(await rows.get(itemTable, id), 'item');
    const { failed: _, ...item } = stored.value;
    await rows.commit(itemTable.update(stored, { ...item, ...(failed && { failed }) }));
  });

async function* hashed(chunks: AsyncIterable<Uint8Array>, hash: Hash, signal: AbortSignal) {
  for await (const chunk of chunks) {
    signal.throwIfAborted();
    hash.update(chunk);
    yield chunk;
  }
}
