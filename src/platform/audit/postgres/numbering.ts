/** Gives indexes to the batches that nodes have inserted: docs/formats/journal-postgres.md, "Numbering". */
import { MIB } from '../../../core/lru-cache.ts';
import { BATCH_MAX, batchFacts, decodeBatch, type Head, type LogRecord } from './format.ts';
import { bounded, extendLog, type LogParts, MAC_COLUMN, type StoredHead } from './head.ts';
import { WriterStates } from './writers.ts';

/** These bound the memory of one run, and the time for which it blocks the event loop. */
const PAGE_BATCHES = 500;
const PAGE_BYTES = 4 * MIB;

const PAGE = `SELECT id, ${MAC_COLUMN}, ${bounded('data', BATCH_MAX)} FROM (
    SELECT *, sum(octet_length(data)) OVER (ORDER BY id) - octet_length(data) AS before
    FROM (SELECT * FROM lockholm.log_batch WHERE id BETWEEN $1 AND $2 ORDER BY id LIMIT ${PAGE_BATCHES}) AS page
  ) AS sized WHERE before < ${PAGE_BYTES} ORDER BY id`;

export type BatchRange = readonly [oldest: bigint, newest: bigint];

export interface Tampering {
  readonly forged: number;
  readonly missing: number;
}

export interface SiftedPage {
  /** The events that the journal does not have yet, in order. */
  readonly events: LogRecord[];
  readonly taken: string[];
  readonly refused: string[];
}

/** Reads the first batches of a range, and leaves out those that are forged or repeated. */
export async function siftBatches(
  { database, authenticator }: LogParts,
  head: Head,
  writers: WriterStates,
  range: BatchRange,
): Promise<SiftedPage> {
  const rows = await database.query<{ id: string; mac: Buffer; data: Buffer }>(PAGE, range.map(String));
  const valid = await authenticator.verify(
    rows.map(({ data, mac }) => ({ ...batchFacts(head.id, data), mac })),
  );
  const page: SiftedPage = { events: [], taken: [], refused: [] };
  let bytes = 0;
  for (const [i, { id, data }] of rows.entries()) {
    if (bytes >= PAGE_BYTES) break;
    page.taken.push(id);
    const batch = valid[i] ? decodeBatch(data) : undefined;
    const verdict = batch && writers.admit(batch.header);
    bytes += batch?.bytes ?? 0;
    if (batch === undefined || verdict === 'stale') page.refused.push(id);
    else if (verdict === 'new') for (const event of batch.events) page.events.push(event);
  }
  return page;
}

/** Numbers the first batches of a range, unless another node was faster. `alarm` encodes the event about tampering. */
export async function numberBatches(
  parts: LogParts,
  stored: StoredHead,
  range: BatchRange,
  now: number,
  alarm: (found: Tampering) => LogRecord,
): Promise<StoredHead | undefined> {
  const writers = new WriterStates(stored.head);
  const { events, taken, refused } = await siftBatches(parts, stored.head, writers, range);
  if (taken.length === 0) return undefined;
  const found = { forged: refused.length, missing: writers.missing };
  const isTampered = found.forged + found.missing > 0;
  if (isTampered) events.push(alarm(found));
  const changes = {
    ...writers.finish(stored.head.size + events.length, now, taken.at(-1) === String(range[1])),
    ...(isTampered && { tampered: now }),
  };
  return extendLog(parts, stored, { events, now, changes, taken, refused });
}
