/** Lets commands read a journal that is not in the data folder. */
import { rm } from 'node:fs/promises';
import { randomBytes } from '../../base/crypto/random.ts';
import { journalTokenPath } from '../../base/files/data-files.ts';
import { replaceFileDurably } from '../../base/files/durable-file.ts';
import type { BlockJournal } from '../platform/audit/journal/journal.ts';
import { readJournal } from './operations/read-journal.ts';

/**
 * Writes a token to the data folder, and returns the operation that reads the journal for a caller who has
 * it.
 */
export async function offerJournal(journal: BlockJournal, data: string, closing: AsyncDisposableStack) {
  const token = randomBytes(32).toString('hex');
  await replaceFileDurably(journalTokenPath(data), token, 0o600);
  closing.defer(() => rm(journalTokenPath(data), { force: true }));
  const stopping = closing.adopt(new AbortController(), (running) => running.abort());
  return readJournal(journal, token, stopping.signal);
}
