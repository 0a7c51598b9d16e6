/**
 * Adds to a stopped server's audit log the entries that uploads would have left. It complements
 * copied-objects.ts, for benchmarks whose cost depends on the length of the audit log.
 */
import { hash, randomBytes, randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { parseEnvelope, SALT_SIZE } from '../src/audit-verifier/log/entry.ts';
import { databasePath, journalPath } from '../src/base/files/data-files.ts';
import { assertDefined } from '../src/base/ids.ts';
import type { EncodedEvent, JournalEntry } from '../src/platform/audit/contract.ts';
import { extendLog, readHead, type StoredHead } from '../src/platform/audit/journal/head.ts';
import { openLocalStore } from '../src/platform/audit/journal/local/store.ts';
import { LogReader } from '../src/platform/audit/journal/reader.ts';
import { engineAuthenticator } from '../src/platform/database/engine-authenticator.ts';
import { openSqliteStore } from '../src/platform/database/sqlite/store.ts';
import { readState } from '../src/seal-rotation/domain-keys/state-row.ts';
import { startEngines } from '../test/support/engines.ts';

const AT_ONCE = 2000;

/**
 * Appends a copy of the last PutObject entry for each of `keys`. `uploadedKey` is the object key in that
 * entry. Each copy has its own object key, ids and salt, so that the copies compress about as well as real
 * entries. The server MUST have stopped cleanly.
 */
export async function addUploadEntries(
  data: string,
  uploadedKey: string,
  keys: Iterator<string>,
): Promise<void> {
  await using closing = new AsyncDisposableStack();
  const engines = closing.adopt(await startEngines({ domain: false, seal: join(data, 'seal') }), (open) =>
    open.stop(),
  );
  const database = closing.adopt(await openSqliteStore(databasePath(data)), (open) => open.close());
  await engines.loadDomain(assertDefined(await readState(database), 'domain').blob);
  const journal = {
    store: closing.adopt(await openLocalStore(journalPath(data), database), (open) => open.close()),
    authenticator: engineAuthenticator(engines.engine),
  };
  let stored: StoredHead = await readHead(journal);
  const entries = await Array.fromAsync(new LogReader(journal, () => stored.head).read(stored.head.first));
  const upload = entries.findLast((entry) => parseEnvelope(entry).name === 'PutObject');
  const copy = createCopier(assertDefined(upload, 'entry of an upload'), uploadedKey);

  for (let next = keys.next(); !next.done; ) {
    const events: EncodedEvent[] = [];
    for (; !next.done && events.length < AT_ONCE; next = keys.next()) events.push(copy(next.value));
    stored = assertDefined(await extendLog(journal, stored, { events, now: Date.now() }), 'new head');
  }
}

function createCopier(entry: JournalEntry, uploadedKey: string): (key: string) => EncodedEvent {
  const envelope = parseEnvelope(entry);
  const text = Buffer.from(entry.body).toString('utf8', SALT_SIZE);
  return (key) => {
    const id = randomUUID();
    const body = Buffer.concat([randomBytes(SALT_SIZE), Buffer.from(text.replaceAll(uploadedKey, key))]);
    const copy = { ...envelope, body: hash('sha256', body), id, requestId: randomUUID() };
    return { id, envelope: Buffer.from(JSON.stringify(copy)), body };
  };
}
