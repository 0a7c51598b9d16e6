/**
 * Produces the archive of an approved order. Plaintext exists only in memory. After a kill or a failure the job starts
 * again from the first item, because the key of a partial archive is not kept.
 */

import { createHash } from 'node:crypto';
import { mkdir, open, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { createTarPacker } from 'modern-tar';
import { encryptStreamToRecipient } from '../../core/age.ts';
import { assertDefined } from '../../core/ids.ts';
import { MIB } from '../../core/lru-cache.ts';
import { retryConflicts } from '../../platform/database/conflict.ts';
import { freeSpace } from '../../platform/database/disk-space.ts';
import { syncFolder } from '../../platform/database/durable-file.ts';
import { actionTable } from '../../platform/service/custodians/actions.ts';
import type { Withholding } from '../../platform/service/disclosure.ts';
import { orderArchivePath } from '../data-files.ts';
import { ensureIdentity } from '../identity.ts';
import { ArchiveWriter } from './archive.ts';
import { commitOrder, orderEvent } from './events.ts';
import { giveNotice, recordRead } from './notice.ts';
import type { OrderParts } from './parts.ts';
import { readItem } from './read-item.ts';
import { itemsOf, itemTable, type Order, orderTable, requireOrder, summariseList } from './records.ts';

/** The archive leaves this much disk space to the database and the journal. */
const RESERVE_BYTES = 128 * MIB;

export async function produceArchive(parts: OrderParts, id: string, signal: AbortSignal): Promise<void> {
  const { value: order } = await requireOrder(parts.rows, id);
  if (order.state === 'produced') return;
  const path = orderArchivePath(parts.data, id);
  const partial = `${path}.partial`;
  for (const leftover of [path, partial]) await rm(leftover, { force: true });
  if (order.state !== 'approved') return;
  if (order.noticeDue === undefined) await giveNotice(parts, id, parts.clock.now(), signal);
  if (await wasRestored(parts, order)) return abandon(parts, order, signal);
  if ((await summariseList(parts.rows, id)).hash !== order.list.hash)
    throw new Error('the stored list is not the one that was approved');
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  requireSpace(path, order.list.bytes);
  try {
    const archive = await writeArchive(parts, order, partial, signal);
    await rename(partial, path);
    for (const folder of [dirname(path), parts.data]) await syncFolder(folder);
    await finish(parts, id, 'OrderProduced', {
      state: 'produced',
      archive,
      ...(parts.place && { archivePlace: parts.place }),
    });
  } catch (error) {
    // Another node may run the job next, and could not remove this node's file.
    const [now] = await parts.rows.getTogether([[orderTable, id]]);
    if (now?.value.state !== 'produced' || now.value.archivePlace !== parts.place)
      await rm(path, { force: true });
    throw error;
  } finally {
    await rm(partial, { force: true });
  }
}

async function wasRestored({ rows }: OrderParts, { actions: [id = ''] }: Order): Promise<boolean> {
  const { statement } = assertDefined(await rows.get(actionTable, id), 'approved action').value;
  return statement.log !== (await ensureIdentity(rows)).log;
}

/**
 * After the restored time, the order may have been rejected, or its archive handed over. So it does not run again, and
 * the tenant is told that every item may have been read.
 */
async function abandon(parts: OrderParts, { terms: { id } }: Order, signal: AbortSignal): Promise<void> {
  for await (const { id: item, value } of itemsOf(parts.rows, id)) {
    signal.throwIfAborted();
    const { withheld, protection } = value.listed;
    const keys = protection.by === 'kms' ? [protection.keyArn] : [];
    if (!withheld && !value.read)
      await recordRead(parts, id, item, { time: parts.clock.now(), keys, assumed: true });
  }
  const rejection = 'The server was restored after the approval. If the order still applies, open it again.';
  await finish(parts, id, 'OrderAbandoned', { state: 'rejected', rejection });
}

const finish = (
  parts: OrderParts,
  id: string,
  event: `Order${string}`,
  { state, archivePlace, ...details }: Pick<Order, 'state' | 'archive' | 'archivePlace' | 'rejection'>,
) =>
  retryConflicts(async () => {
    const stored = await requireApproved(parts, id);
    const change = orderTable.update(stored, {
      ...stored.value,
      state,
      ...details,
      ...(archivePlace && { archivePlace }),
    });
    await commitOrder(parts, change, orderEvent(parts, stored.value, event, details));
  });

/** Throws if the order was rejected while the job ran. The next run then removes its files. */
async function requireApproved({ rows }: OrderParts, id: string) {
  const stored = await requireOrder(rows, id);
  if (stored.value.state !== 'approved') throw new Error('the order is no longer approved');
  return stored;
}

async function writeArchive(parts: OrderParts, order: Order, path: string, signal: AbortSignal) {
  const { readable, controller } = createTarPacker();
  const encrypted = await encryptStreamToRecipient(order.terms.recipient, readable);
  const archive = new ArchiveWriter(controller);
  parts.progress.set(order.terms.id, archive.tally);
  const saving = saveStream(encrypted, path, signal);
  const packing = addItems(parts, order, archive);
  try {
    const [sha256] = await Promise.all([saving, packing]);
    return { ...archive.tally, sha256 };
  } catch (error) {
    // Each side may be waiting for the other.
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

/** A volume can take hours, so a rejection must also stop the item that is being read. */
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

/** Writes a new file durably, and returns its hexadecimal SHA-256. */
async function saveStream(chunks: AsyncIterable<Uint8Array>, path: string, signal: AbortSignal) {
  const hash = createHash('sha256');
  await using file = await open(path, 'wx', 0o600);
  for await (const chunk of chunks) {
    signal.throwIfAborted();
    requireSpace(path, chunk.length);
    hash.update(chunk);
    await file.writeFile(chunk);
  }
  await file.sync();
  return hash.digest('hex');
}

function requireSpace(path: string, bytes: number): void {
  const missing = bytes + RESERVE_BYTES - freeSpace(dirname(path)).bytes;
  if (missing > 0)
    throw new Error(`the archive needs at least ${Math.ceil(missing / MIB)} MiB more in ${dirname(path)}`);
}
