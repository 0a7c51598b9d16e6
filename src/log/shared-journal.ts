/** Connects the journal in PostgreSQL with a node's store, leader and data folder. */
import { randomBytes } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { PostgresJournal, type PostgresJournalOptions } from '../platform/audit/postgres/journal.ts';
import type { PostgresStore } from '../platform/database/postgres/store.ts';
import { journalTokenPath } from '../platform/files/data-files.ts';
import { replaceFileDurably } from '../platform/files/durable-file.ts';
import { readJournal } from './operations/read-journal.ts';

/** Returns the journal, and the operation by which commands read it. Rejects with JournalError or StoreError. */
export async function connectSharedJournal(
  { database }: PostgresStore,
  options: Omit<PostgresJournalOptions, 'database'>,
  data: string,
  closing: AsyncDisposableStack,
) {
  const journal = new PostgresJournal({ ...options, database });
  const token = randomBytes(32).toString('hex');
  await replaceFileDurably(journalTokenPath(data), token, 0o600);
  closing.defer(() => rm(journalTokenPath(data), { force: true }));
  const stopping = closing.adopt(new AbortController(), (running) => running.abort());
  return { journal, operation: readJournal(journal, token, stopping.signal) };
}

export type SharedJournal = Awaited<ReturnType<typeof connectSharedJournal>>;
