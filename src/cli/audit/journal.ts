/** Reads the journal of a data folder from its files, or through the running node if the journal is in PostgreSQL. */

import { refuseEarlierFiles } from '../../convert/earlier-folder.ts';
import type { JournalPage, JournalQuery } from '../../log/operations/read-journal.ts';
import type { JournalEntry } from '../../platform/audit/contract.ts';
import { eventId } from '../../platform/audit/entry.ts';
import {
  type LastEntries,
  lastEntries as lastInFiles,
  type ReadOptions,
  readJournalFiles,
} from '../../platform/audit/journal/read-files.ts';
import { journalPath, journalTokenPath } from '../../platform/files/data-files.ts';
import { readFileIfExists } from '../../platform/files/durable-file.ts';
import { callOperator } from '../operator-client.ts';

export type { ReadOptions };

/** A search from the end reads this many entries at a time. */
const WINDOW = 2000;

type AskNode = (query: JournalQuery, signal?: AbortSignal) => Promise<JournalPage>;

/** Returns the entries in order. Rejects with JournalError or Failure. */
export async function* readJournal(data: string, options: ReadOptions = {}): AsyncGenerator<JournalEntry> {
  const ask = await findNode(data);
  if (ask === undefined) return yield* readJournalFiles(await journalFolder(data), options);
  const { from = 0, since, follow } = options;
  let next = yield* readPages(ask, { From: from, ...(since !== undefined && { Since: Math.floor(since) }) });
  while (follow?.aborted === false) {
    const page = await ask({ From: next, Wait: true }, follow).catch((error: unknown) => {
      if (!follow.aborted) throw error;
    });
    if (page === undefined) return;
    yield* entriesOf(page);
    next = page.Next;
  }
}

async function journalFolder(data: string): Promise<string> {
  await refuseEarlierFiles(data);
  return journalPath(data);
}

/** Returns the last `limit` entries that match, in order. It reads backwards until there are `enough`. */
export async function lastEntries(
  data: string,
  matches: (entry: JournalEntry) => boolean,
  limit: number,
  enough = limit,
): Promise<LastEntries> {
  const ask = await findNode(data);
  if (ask === undefined) return lastInFiles(await journalFolder(data), matches, limit, enough);
  const { First, Size } = await ask({ From: 0, To: 0 });
  let found: JournalEntry[] = [];
  for (let To = Size; To > First && found.length < enough; To -= WINDOW) {
    const entries = await Array.fromAsync(readPages(ask, { From: Math.max(First, To - WINDOW), To }));
    found = [...entries.filter(matches), ...found].slice(-limit);
  }
  return { entries: found, next: Size };
}

/** Reads up to the size that the journal has at first, because each call adds an event. Returns the next index. */
async function* readPages(ask: AskNode, query: JournalQuery): AsyncGenerator<JournalEntry, number> {
  let page = await ask(query);
  const To = Math.min(query.To ?? page.Size, page.Size);
  for (;;) {
    yield* entriesOf(page);
    if (page.Next >= To) return page.Next;
    page = await ask({ From: page.Next, To });
  }
}

/** Returns undefined unless the journal is in PostgreSQL. */
export async function findNode(data: string): Promise<AskNode | undefined> {
  // If the folder cannot be read, the reader of the files reports that.
  const Token = await readFileIfExists(journalTokenPath(data)).catch(() => undefined);
  if (Token === undefined) return undefined;
  return (query, signal) => callOperator(data, 'ReadJournal', { ...query, Token }, undefined, signal);
}

const entriesOf = ({ Entries }: JournalPage): readonly JournalEntry[] =>
  Entries.map(({ Index, Envelope, Body }) => {
    const envelope = Buffer.from(Envelope);
    return { index: Index, id: eventId(envelope), envelope, body: Buffer.from(Body, 'base64') };
  });
