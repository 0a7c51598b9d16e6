/**
 * The server, the API process and the engines are killed in turn under load, and nothing that was
 * acknowledged is lost. LOCKHOLM_CHAOS sets the number of kills, such as 1000 for a long run.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { KMS } from '@aws-sdk/client-kms';
import { openSqliteStore } from '../../../src/platform/database/sqlite/store.ts';
import { waitFor } from '../../support/polling.ts';
import { rounds, seeded } from '../../support/random.ts';
import type { TestServer } from '../../support/server.ts';
import { readCredentials } from '../clients/environment.ts';
import { Book } from './book.ts';
import { Caller } from './caller.ts';
import { filesThatHold, holdsAny } from './files.ts';
import { readJournal, wrongCalls, wrongEffects, wrongOrder } from './journal.ts';
import { unseen } from './processes.ts';
import { enableAll, readServed, wrongAliases, wrongCiphertexts, wrongKeys } from './served.ts';
import { targets, Victim } from './victim.ts';
import { Worker } from './worker.ts';

const kills = Number(process.env.LOCKHOLM_CHAOS ?? rounds(12));
const WORKERS = 16;
const ATTEMPTS = 4;
/** Calls that are acknowledged before the first kill. */
const WARM = 200;
const ANSWER_MS = 30_000;
/** Between a recovery and the next kill. */
const QUIET_MS = 250;
/** Every so many kills the next one does not wait for the recovery. */
const IMPATIENT = 5;
const SECRETS = 200;

const random = seeded('kills in turn');
const marker = randomBytes(24).toString('latin1');

function client({ endpoint, credentialsFile }: TestServer, book: Book): KMS {
  const kms = new KMS({
    endpoint,
    region: 'us-east-1',
    credentials: readCredentials(credentialsFile),
    maxAttempts: ATTEMPTS,
    requestHandler: { requestTimeout: ANSWER_MS, throwOnRequestTimeout: true },
  });
  kms.middlewareStack.add(
    (next) => async (args) => {
      try {
        return await next(args);
      } catch (error) {
        book.attempt(error);
        throw error;
      }
    },
    { step: 'finalizeRequest', priority: 'low', name: 'attempts' },
  );
  return kms;
}

async function killInTurn(victim: Victim, progress: (killed: number) => void): Promise<void> {
  for (let killed = 0; killed < kills; killed += 1) {
    await victim.kill(targets[killed % targets.length] ?? 'server');
    if (killed % IMPATIENT > 0) {
      await victim.healthy();
      await sleep(random.below(QUIET_MS));
    }
    progress(killed + 1);
  }
  await victim.healthy();
}

const counts = (map: ReadonlyMap<string, number>): string =>
  [...map].map(([name, count]) => `${name} ${count}`).join(', ') || 'none';

test(`nothing acknowledged is lost in ${kills} kills`, { skip: unseen, timeout: 900_000 }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-chaos-'));
  const data = join(folder, 'data');
  const book = new Book();
  const victim = await Victim.start(data, random);
  const kms = client(victim.server, book);
  t.after(async () => {
    kms.destroy();
    await victim.server.kill();
    rmSync(folder, { recursive: true, force: true });
  });
  const workers = Array.from(
    { length: WORKERS },
    (_, i) => new Worker(new Caller(`worker-${i}`, kms, seeded(`worker ${i}`), book), marker),
  );
  const say = (text: string) => console.log(`chaos: ${text}`);

  const stop = new AbortController();
  const load = Promise.all(workers.map((worker) => worker.run(stop.signal)));
  await waitFor('the first acknowledged changes', () => book.acknowledged.length >= WARM);
  await killInTurn(victim, (killed) => {
    if (killed % 10 === 0 || killed === kills)
      say(`${killed} of ${kills} kills, ${book.acknowledged.length} calls acknowledged`);
  }).finally(() => stop.abort());
  await load;
  say(`calls that failed: ${counts(book.failures)}; attempts that failed: ${counts(book.attempts)}`);
  const acknowledged = [...book.acknowledged];
  const sealed = workers.flatMap((worker) => worker.sealed);
  const found = await readServed(kms);

  await t.test('no answer was wrong', () => assert.deepEqual(book.violations, []));
  await t.test('every key, tag and policy is as acknowledged', () => {
    assert(workers.some(({ keys }) => keys.length > 0));
    assert.deepEqual(wrongKeys(found, workers), []);
  });
  await t.test('every alias is as acknowledged', () => assert.deepEqual(wrongAliases(found, workers), []));
  await enableAll(kms, found);
  await t.test('every ciphertext decrypts', async () => {
    assert(sealed.length > 0);
    assert.deepEqual(await wrongCiphertexts(kms, sealed), []);
  });
  const served = await readServed(kms);
  await t.test('the server shuts down cleanly', async () => assert.equal(await victim.server.stop(), 0));

  const { events, unnumbered } = await readJournal(data);
  say(`${events.length} events`);
  await t.test('the journal is intact', () => {
    assert.equal(unnumbered, 0);
    assert.deepEqual(wrongOrder(events), []);
  });
  await t.test('the journal has every acknowledged call once', () =>
    assert.deepEqual(wrongCalls(events, acknowledged), []),
  );
  await t.test('the journal has every change that clients can see', () =>
    assert.deepEqual(wrongEffects(events, served), []),
  );
  await t.test('no batch is left in the database', async () => {
    const store = await openSqliteStore(join(data, 'lockholm.db'));
    try {
      assert.deepEqual(await store.batchIds(), []);
    } finally {
      await store.close();
    }
  });
  await t.test('no plaintext, data key or ciphertext is in a file', () => {
    const dataKeys = sealed.flatMap(({ plaintext }) => (plaintext?.length === 32 ? [plaintext] : []));
    const ciphertexts = sealed.map(({ ciphertext }) => ciphertext);
    const secrets = [Buffer.from(marker), ...dataKeys.slice(-SECRETS), ...ciphertexts.slice(-SECRETS)];
    assert.deepEqual(filesThatHold(data, secrets), []);
    assert.equal(holdsAny(Buffer.from(JSON.stringify(events)), secrets), false);
  });
});
