/**
 * Converts segment files to blocks, at the start of a server: docs/formats/journal-segments.md, "Conversion". Commit
 * 3af76ff0 kept its journal in such files, and a restore leaves them for the first start, which has the seal.
 *
 * Every entry keeps its index and its bytes, so the tree and all checkpoints stay valid. The head records how far the
 * conversion has come, so the next start continues after a kill. The files are deleted only when it is complete.
 */
import { hash } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Log } from '../core/log.ts';
import type { TileTree } from '../core/tlog/tiles.ts';
import { type JournalEntry, JournalError } from '../platform/audit/contract.ts';
import { eventId, isLostEntry, leafHash, parseEnvelope } from '../platform/audit/entry.ts';
import type { LogRecord } from '../platform/audit/journal/format.ts';
import { type LogParts, readHead } from '../platform/audit/journal/head.ts';
import { importLog } from '../platform/audit/journal/transfer.ts';
import { notAuthentic } from '../platform/database/row-content.ts';
import type { SqliteStore } from '../platform/database/sqlite/store.ts';
import { syncFolder } from '../platform/files/durable-file.ts';
import { listIfExists } from '../platform/files/missing-files.ts';
import { KEPT_FILE, listSegments, readSegments } from './segments/read-segments.ts';
import type { SegmentHeader } from './segments/segment-file.ts';
import { SegmentReader } from './segments/segment-reader.ts';

export interface JournalConversion extends LogParts {
  readonly folder: string;
  /** The database of a single server, whose outbox may have events that the files lack. */
  readonly database?: Pick<SqliteStore, 'batchIds' | 'batches' | 'dropBatches'> | undefined;
  /** Returns the tree that the entries must match, if there is one, and the index of its first leaf. */
  readonly openTree: () => Promise<{ readonly tree: TileTree; readonly first: number } | undefined>;
  /** Records the headers of the files, so that a backup can continue them. It may be called again after a kill. */
  readonly keepHeaders: (headers: readonly SegmentHeader[], size: number) => Promise<void>;
  readonly log: Pick<Log, 'info'>;
}

const SEGMENT_FILE = /^[0-9]{12}\.(?:log|bodies|idx|accounts)$/;
const PROGRESS_EVERY = 100_000;
const [OPENING_BRACE, LINE_FEED] = [0x7b, 0x0a];

/** Does nothing if the folder has no segment files. Rejects with JournalError, RowError, StoreError or TlogError. */
export async function convertJournal(parts: JournalConversion): Promise<void> {
  const { folder, store, database } = parts;
  const names = (await listIfExists(folder)).filter((name) => SEGMENT_FILE.test(name) || name === KEPT_FILE);
  const isOpen = async () =>
    (await store.readHead()) !== undefined && !(await readHead(parts)).head.isImporting;
  if (names.length === 0) return;
  const outbox = await readOutbox(parts);
  if (!(await isOpen())) await importSegments(parts, [...outbox.values()]);
  if (outbox.size > 0) await database?.dropBatches([...outbox.keys()]);
  for (const name of names) await rm(join(folder, name));
  await syncFolder(folder);
}

async function importSegments(parts: JournalConversion, outbox: readonly LogRecord[]): Promise<void> {
  const { folder, log } = parts;
  const segments = await listSegments(folder);
  const headers = await Array.fromAsync(segments, async (first) => {
    const reader = await SegmentReader.open(folder, first);
    await reader.close();
    return reader.header;
  });
  if (headers[0] === undefined) return;
  const { node: name, first } = headers[0];
  const leaves = await parts.openTree();
  async function* entries(): AsyncGenerator<JournalEntry> {
    const missing = new Map(outbox.map((event) => [event.id, event]));
    let next = first;
    for await (const entry of readSegments(folder)) {
      if (leaves !== undefined && entry.index >= leaves.first) await requireLeaf(leaves.tree, entry, folder);
      if (next++ % PROGRESS_EVERY === 0)
        log.info('the journal is being converted', {
          entries: entry.index - first,
          segment: segments.findLastIndex((start) => start <= entry.index) + 1,
          segments: segments.length,
        });
      missing.delete(entry.id);
      yield entry;
    }
    for (const event of missing.values()) yield { ...event, index: next++ };
  }
  const imported = (size: number) => parts.keepHeaders(headers, size);
  await importLog(parts, { name, first, segments, entries: entries(), imported });
}

/** The files have no MACs, so without this a forged entry would get one. */
async function requireLeaf(tree: TileTree, entry: JournalEntry, folder: string): Promise<void> {
  if (entry.index >= tree.size || (await tree.leaf(entry.index)).equals(leafHash(entry.envelope))) return;
  if (isLostEntry(entry)) return;
  throw new JournalError(
    'corrupt',
    `The journal cannot be converted: entry ${entry.index} in ${folder} is not the one in its tree. The files are unchanged. ` +
      'Find out who can write to them, and put back a good copy or restore a backup.',
  );
}

/** The migration has turned each row of the outbox into a batch: its envelope, a line feed and its body. */
async function readOutbox({ database, authenticator }: JournalConversion): Promise<Map<bigint, LogRecord>> {
  const events = new Map<bigint, LogRecord>();
  if (database === undefined) return events;
  for (const row of (await database.batches(await database.batchIds(), Infinity)).batches) {
    if (row.data[0] !== OPENING_BRACE) continue;
    const data = Buffer.from(row.data);
    const at = data.indexOf(LINE_FEED);
    const [envelope, body] = [data.subarray(0, at), data.subarray(at + 1)];
    const facts = { table: 'outbox', id: eventId(envelope), version: 1, content: envelope };
    const [isValid] = await authenticator.verify([{ ...facts, mac: row.mac }]);
    if (!isValid || parseEnvelope({ envelope }).body !== hash('sha256', body)) throw notAuthentic(facts);
    events.set(row.id, { id: facts.id, envelope, body });
  }
  return events;
}
