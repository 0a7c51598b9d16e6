/**
 * Lets CLI commands read the audit log through the API when it is stored in PostgreSQL. A secret token in the
 * data folder limits this to users who could read the log's files on a single server.
 */
import { rm } from 'node:fs/promises';
import { randomBytes } from '../../base/crypto/random.ts';
import { journalTokenPath } from '../../base/files/data-files.ts';
import { replaceFileDurably } from '../../base/files/durable-file.ts';
import type { BlockJournal } from '../platform/audit/journal/journal.ts';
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
