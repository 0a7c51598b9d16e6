/**
 * Lets CLI commands read the audit log through the API when it is stored in PostgreSQL. A secret token in the
 * data folder limits this to users who could read the log's files on a single server.
 */
import { rm } from 'node:fs/promises';
import { randomBytes } from '@lockholm/base/crypto/random';
import { journalTokenPath } from '@lockholm/base/files/data-files';
import { replaceFileDurably } from '@lockholm/base/files/durable-file';
import type { BlockJournal } from '@lockholm/platform/audit/journal/journal';
import { readJournal } from './operations/read-journal.ts';

/**
 * Writes a token to the data folder, and returns the operation that reads the audit log for a caller who has
 * the token.
 */
export async function serveAuditLogReads(journal: BlockJournal, data: string, closing: AsyncDisposableStack) {
  const token = randomBytes(32).toString('hex');
  await replaceFileDurably(journalTokenPath(data), token, 0o600);
  closing.defer(() => rm(journalTokenPath(data), { force: true }));
  const stopping = closing.adopt(new AbortController(), (running) => running.abort());
  return readJournal(journal, token, stopping.signal);
}
