/**
 * Converts segment files to blocks, at the start of a server: docs/internals/formats/journal-segments.md, "Conversion". Commit
 * 3af76ff0 kept its journal in such files, and a restore leaves them for the first start, which has the seal.
 *
 * Every entry keeps its index and its bytes, so the tree and all checkpoints stay valid. The head records how far the
 * conversion has come, so the next start continues after a kill. The files are deleted only when it is complete.
 */

import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { journalPath, storePath } from '../../base/files/data-files.ts';
import { syncFolder } from '../../base/files/durable-file.ts';
import { listIfExists } from '../../base/files/missing-files.ts';
import type { Log } from '../../base/log.ts';
import { eventId, parseEnvelope } from '../../verify/log/entry.ts';
import { type JournalEntry, JournalError } from '../platform/audit/contract.ts';
import type { LogRecord } from '../platform/audit/journal/format.ts';
import { type LogParts, readHead } from '../platform/audit/journal/head.ts';
import { importLog } from '../platform/audit/journal/transfer.ts';
import { notAuthentic } from '../platform/database/row-content.ts';
import {
  openReadOnly,
  openUnverifiedRows,
  type UnverifiedRows,
} from '../platform/database/sqlite/inspect.ts';
import { schemaOf } from '../platform/database/sqlite/migrate.ts';
import type { SqliteStore } from '../platform/database/sqlite/store.ts';
import { checkChain, checkLeaf, type Leaves, readWithProgress } from './segments/check-segments.ts';
import { KEPT_FILE, readHeaders } from './segments/read-segments.ts';
import type { SegmentHeader } from './segments/segment-file.ts';

export interface JournalConversion extends LogParts {
  readonly folder: string;
  /** The database of a single server, whose outbox may have events that the files lack. */
  readonly database?: Pick<SqliteStore, 'batchIds' | 'batches' | 'dropBatches'> | undefined;
  /** A restore begins a new log, so its entries need not match the tree if their chain is whole. */
  readonly isRestored: boolean;
  readonly openTree: () => Promise<Leaves | undefined>;
  /** Records the headers of the files, so that a backup can continue them. It may be called again after a kill. */
  readonly keepHeaders: (headers: readonly SegmentHeader[], size: number) => Promise<void>;
  readonly log: Pick<Log, 'info' | 'warn'>;
}

const SEGMENT_FILE = /^[0-9]{12}\.(?:log|bodies|idx|accounts)$/;
/** The last schema of a server that kept its journal in segment files. */
const LAST_SCHEMA = 10;
const NAMED_LOSSES = 10;
const [OPENING_BRACE, LINE_FEED] = [0x7b, 0x0a];

/**
 * Rejects if the conversion of a folder would fail, while the release that wrote it can still open and repair it. The
 * migration of the database ends that. The rows have not been verified, so the conversion compares the tree again.
 */
export async function checkEarlierJournal(
  data: string,
  openTree: (rows: UnverifiedRows) => Promise<Leaves | undefined>,
  log: Pick<Log, 'info'>,
): Promise<void> {
  const folder = journalPath(data);
  const last = (
    await readHeaders(folder).catch((error) => (isEarlier(data) ? Promise.reject(error) : []))
  ).at(-1);
  if (last === undefined || !isEarlier(data)) return;
  using rows = openUnverifiedRows(storePath(data), true);
  const leaves = await openTree(rows);
  for await (const entry of readWithProgress(folder, 'the audit log is being checked', log))
    if (leaves !== undefined) await checkLeaf(leaves, entry, last.first, folder);
}

function isEarlier(data: string): boolean {
  if (!existsSync(storePath(data))) return false;
  using database = openReadOnly(storePath(data), true);
  return schemaOf(database) <= LAST_SCHEMA;
}

/** Does nothing if the folder has no segment files. Rejects with JournalError, RowError, StoreError or TlogError. */
export async function convertJournal(parts: JournalConversion): Promise<void> {
  const { folder, store, database } = parts;
  const names = (await listIfExists(folder)).filter((name) => SEGMENT_FILE.test(name) || name === KEPT_FILE);
  if (names.length === 0) return;
  const head = (await store.readHead()) && (await readHead(parts)).head;
  const outbox = await readOutbox(parts);
  if (head === undefined || head.isImporting) await importSegments(parts, [...outbox.values()]);
  else if (head.imported === undefined)
    throw new JournalError(
      'corrupt',
      `${folder} has the files of two audit logs. To continue the earlier one, move all other files away: head, spool-*, *.blocks ` +
        'and *.index. To continue the later one, move kept.json, *.log, *.bodies, *.idx and *.accounts away. Nothing was changed.',
    );
  if (outbox.size > 0) await database?.dropBatches([...outbox.keys()]);
  for (const name of names) await rm(join(folder, name));
  await syncFolder(folder);
}

async function importSegments(parts: JournalConversion, outbox: readonly LogRecord[]): Promise<void> {
  const { folder, log, isRestored, openTree } = parts;
  const headers = await readHeaders(folder);
  if (headers[0] === undefined) return;
  const [{ node: name, first }, segments] = [headers[0], headers.map((header) => header.first)];
  if (isRestored) await checkChain(folder, openTree, log);
  const leaves = isRestored ? undefined : await openTree();
  async function* entries(): AsyncGenerator<JournalEntry> {
    const missing = new Map(outbox.map((event) => [event.id, event]));
    const lost: number[] = [];
    let [next, count] = [first, 0];
    for await (const entry of readWithProgress(folder, 'the audit log is being converted', log)) {
      // The files have no MACs, so without this a forged entry would get one.
      const isReplaced =
        leaves !== undefined && (await checkLeaf(leaves, entry, segments.at(-1) ?? first, folder));
      if ((isReplaced || entry.body.length === 0) && count++ < NAMED_LOSSES) lost.push(entry.index);
      missing.delete(entry.id);
      next += 1;
      yield entry;
    }
    if (count > 0)
      log.warn('entries of the audit log were replaced, or have no body', { count, first: lost });
    for (const event of missing.values()) yield { ...event, index: next++ };
  }
  const imported = (size: number) => parts.keepHeaders(headers, size);
  await importLog(parts, { name, first, segments, entries: entries(), imported });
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
