/** A key host's record of uses, with real handlers of an engine and a hostile caller. */
import assert from 'node:assert/strict';
import { hash, randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { helloHandler } from '../../../src/keys/engine/api-process-connection.ts';
import { Domain } from '../../../src/keys/engine/domain.ts';
import type { Handlers } from '../../../src/keys/engine/handlers.ts';
import { fastLane } from '../../../src/keys/engine/lanes/fast.ts';
import { slowLane } from '../../../src/keys/engine/lanes/slow.ts';
import { OpenedTokens } from '../../../src/keys/engine/opened-tokens.ts';
import { type Binding, encodeBinding } from '../../../src/keys/engine/protocol/binding.ts';
import { MINUTE_MS, type UseEntry } from '../../../src/keys/engine/protocol/ipc.ts';
import { MAX_SIGNATURE_ENTRIES, UseRecorder, withRecord } from '../../../src/keys/engine/use-recorder.ts';
import { s3RootBinding } from '../../../src/s3/envelope/s3-root.ts';
import { isConfined } from '../../../src/server/key-host/hosted-seal.ts';
import { UseRecord, useRecordPath } from '../../../src/server/key-host/use-record.ts';
import { reportUses } from '../../../src/server/key-host/use-report.ts';
import { accessKeyBinding } from '../../support/bindings.ts';
import { readVectors } from '../../support/vectors.ts';

const START = Date.parse('2026-01-15T12:00:00Z');
const SIGNING = { keySpec: 'ECC_NIST_P256', usage: 'SIGN_VERIFY' };
const SYMMETRIC = { keySpec: 'SYMMETRIC_DEFAULT', usage: 'ENCRYPT_DECRYPT' };
const message = Buffer.from('forged');
const signing = { algorithm: 'ECDSA_SHA_256', type: 'RAW', message };
const context = Buffer.alloc(0);
const ignore = () => undefined;

function newFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-uses-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Returns an engine that records. An intrusion begins one minute after its start. */
async function setUp(t: TestContext, limits?: { keys: number; lines: number }) {
  const folder = newFolder(t);
  const record = new UseRecord(folder, ignore, limits);
  const clock = { time: START };
  const recorder = new UseRecorder(
    (entries) => record.append(entries.map((entry) => ({ ...entry, isConfined: true }))),
    () => clock.time,
  );
  const domain = new Domain(ignore);
  domain.setRootKey(Buffer.alloc(32, 1));
  const opened = new OpenedTokens();
  const unrecorded: Handlers = {
    hello: helloHandler('slow', domain),
    ...fastLane(domain, opened),
    ...slowLane(domain, async () => undefined, opened),
  };
  const engine = {
    ...unrecorded,
    ...withRecord(unrecorded, recorder, ({ token, binding }) => opened.open(domain.state, token, binding)),
  };
  await engine.loadDomain(await engine.createDomain({ dev: false }));
  const create = async (kind: Pick<Binding, 'keySpec' | 'usage'>, by: Handlers = engine) => {
    const place = { partition: 'aws', account: '111122223333', region: 'us-east-1', keyId: randomUUID() };
    const facts: Binding = { kind: 'key-material', ...place, ...kind, materialId: '', origin: 'AWS_KMS' };
    const { token, materialId } = await by.createMaterial({ binding: encodeBinding(facts) });
    return {
      id: facts.keyId,
      facts: { ...facts, materialId },
      token,
      binding: encodeBinding({ ...facts, materialId }),
    };
  };
  const ask = ({ id }: { readonly id: string }) =>
    reportUses(record, { Since: START + MINUTE_MS, Key: id }).Keys[0] ?? assert.fail();
  const intrude = () => {
    clock.time = START + MINUTE_MS;
  };
  const close = () => record[Symbol.asyncDispose]();
  return {
    folder,
    record,
    recorder,
    clock,
    engine,
    unrecorded,
    create,
    ask,
    intrude,
    [Symbol.asyncDispose]: close,
  };
}

test('a record that follows the format page gives its answers', async (t) => {
  type Vector = { statements: readonly string[]; intrusion: number; answers: object };
  const { statements, intrusion, answers } = readVectors<Vector>('use-record');
  const folder = newFolder(t);
  const database = new DatabaseSync(useRecordPath(folder));
  database.exec(statements.join(';'));
  database.close();
  await using record = new UseRecord(folder, ignore);
  const { Keys } = reportUses(record, { Since: intrusion });
  assert.deepEqual(Object.fromEntries(Keys.map(({ Key, Answer }) => [Key, Answer])), answers);
  assert.ok(reportUses(record, {}).Keys.every(({ Answer }) => Answer !== 'unused'));
  assert.equal(reportUses(record, { Key: 'signed' }).Keys[0]?.Lines?.[0]?.Digest, hash('sha256', message));
});

test('neither a signature, a first use nor an error is answered before its entry is stored', async (t) => {
  await using site = await setUp(t);
  const [signer, key] = [await site.create(SIGNING), await site.create(SYMMETRIC)];
  const answered: unknown[] = [];
  const stored = Promise.withResolvers<void>();
  t.mock.method(site.record, 'append', () => stored.promise);
  const encrypt = () => site.engine.encrypt({ ...key, plaintext: message, context });
  const calls = [
    site.engine.sign({ ...signer, ...signing }),
    encrypt(),
    encrypt(),
    site.engine.decrypt({ ...key, ciphertext: message, context, check: true }),
  ].map((call) => Promise.allSettled([call]).then(([result]) => answered.push(result.status)));
  // The same work without a record has then been done, so only the record holds the answers back.
  for (const _ of calls) await site.unrecorded.sign({ ...signer, ...signing });
  await nextTurn();
  assert.deepEqual(answered, []);
  stored.resolve();
  await Promise.all(calls);
  assert.deepEqual(answered.sort(), ['fulfilled', 'fulfilled', 'fulfilled', 'rejected']);
  assert.ok(!(encrypt() instanceof Promise), 'later uses of that minute do not wait');
});

test('a key is refused while its use cannot be stored, and recorded once it can', async (t) => {
  await using site = await setUp(t);
  const key = await site.create(SYMMETRIC);
  site.intrude();
  const encrypt = async () => site.engine.encrypt({ ...key, plaintext: message, context });
  const full = t.mock.method(site.record, 'append', () => Promise.reject(new Error('full')));
  for (const _ of [1, 2]) await assert.rejects(encrypt(), /full/);
  full.mock.restore();
  await encrypt();
  assert.equal(site.ask(key).Answer, 'used');
});

test('S3 roots are recorded, and access keys are not, also when their tokens are rewrapped', async (t) => {
  await using site = await setUp(t);
  const { engine, record } = site;
  const [ofRoot, ofAccessKey] = [
    encodeBinding(s3RootBinding('111122223333', { id: randomUUID() })),
    encodeBinding(accessKeyBinding),
  ];
  const root = { binding: ofRoot, ...(await engine.createS3Root({ binding: ofRoot })) };
  const accessKey = { binding: ofAccessKey, ...(await engine.createAccessKey({ binding: ofAccessKey })) };
  const answers = () =>
    reportUses(record, { Since: START + MINUTE_MS }).Keys.map(({ Key, Answer }) => [Key, Answer]);
  site.intrude();
  await engine.rewrapTokens({ tokens: [root, accessKey] });
  await assert.rejects(async () => engine.generateS3DataKey({ ...accessKey, context }), { code: 'refused' });
  assert.deepEqual(answers(), [['sse-s3:111122223333', 'unused']]);
  await engine.generateS3DataKey({ ...root, context });
  assert.deepEqual(answers(), [['sse-s3:111122223333', 'used']]);
});

test('a record whose file is removed refuses every use, and says so', async (t) => {
  await using site = await setUp(t);
  const signer = await site.create(SIGNING);
  rmSync(`${useRecordPath(site.folder)}-wal`);
  await assert.rejects(async () => site.engine.sign({ ...signer, ...signing }), /no longer there/);
  assert.match(site.record.problem ?? '', /^No key can be used/);
});

test('a damaged record is not replaced silently', (t) => {
  const folder = newFolder(t);
  writeFileSync(useRecordPath(folder), 'x'.repeat(8192));
  assert.throws(() => new UseRecord(folder, ignore), /cannot be opened.*move .*uses\.db/);
});

test('a use cannot be recorded under another key, or passed off as a dry run', async (t) => {
  await using site = await setUp(t);
  const [signer, decoy] = [await site.create(SIGNING), await site.create(SIGNING)];
  const [source, destination] = [await site.create(SYMMETRIC), await site.create(SYMMETRIC)];
  const { ciphertext } = await site.engine.encrypt({ ...source, plaintext: message, context });
  site.intrude();
  for (const binding of [decoy.binding, encodeBinding({ ...signer.facts, keyId: decoy.id })])
    await assert.rejects(async () => site.engine.sign({ ...signer, binding, ...signing }), {
      code: 'wrong-token',
    });
  await assert.rejects(
    async () => site.engine.rewrapTokens({ tokens: [{ ...signer, binding: decoy.binding }] }),
    { code: 'wrong-token' },
  );
  assert.deepEqual([site.ask(signer).Answer, site.ask(decoy).Answer], ['unused', 'unused']);

  await site.engine.decrypt({ ...source, ciphertext, context, check: true });
  assert.deepEqual([site.ask(source).Answer, site.ask(destination).Answer], ['used', 'unused']);
  await site.engine.reEncrypt({
    ciphertext,
    ...{ sourceBinding: source.binding, sourceToken: source.token, sourceContext: context },
    ...{
      destinationBinding: destination.binding,
      destinationToken: destination.token,
      destinationContext: context,
    },
  });
  assert.equal(site.ask(destination).Answer, 'used');
});

test('a key is unused only if the key host saw it before the intrusion', async (t) => {
  await using site = await setUp(t);
  const drilled = await site.create(SIGNING, site.unrecorded);
  const seenLate = await site.create(SIGNING, site.unrecorded);
  const neverSeen = await site.create(SIGNING, site.unrecorded);
  await site.engine.rewrapTokens({ tokens: [drilled] });
  site.intrude();
  const created = await site.create(SIGNING);
  for (const key of [drilled, seenLate]) await site.engine.verify({ ...key, ...signing, signature: message });
  assert.deepEqual(
    [drilled, seenLate, neverSeen, created].map((key) => site.ask(key).Answer),
    ['unused', 'unknown', 'unknown', 'unknown'],
  );
});

test('with a seal that was on a server, only a key without earlier material can be unused', () => {
  const entry = (kind: 'created' | 'seen', key: object = {}): UseEntry => ({
    kind,
    time: 0,
    key: { name: '', ...SIGNING, origin: 'AWS_KMS', ...key },
  });
  const entries = [
    entry('created'),
    entry('seen'),
    entry('created', SYMMETRIC),
    entry('created', { origin: 'EXTERNAL' }),
  ];
  const confined = (keyHostSince: number | undefined, isRotating = false) =>
    entries.filter((each) => isConfined(each, { keyHostSince, isRotating }));
  assert.deepEqual(
    [confined(1), confined(2), confined(2, true), confined(undefined)],
    [entries, [entries[0]], [], []],
  );
});

test('a busy key falls back to a total, and has lines again in the next minute', async (t) => {
  await using site = await setUp(t);
  const signer = await site.create(SIGNING);
  site.intrude();
  site.clock.time += 1;
  const sign = (_: unknown, index: number) =>
    site.engine.sign({ ...signer, ...signing, message: Buffer.from(`${index}`) });
  await Promise.all(Array.from({ length: MAX_SIGNATURE_ENTRIES + 50 }, sign));
  site.clock.time += MINUTE_MS;
  const digest = hash('sha256', message, 'buffer');
  await site.engine.sign({ ...signer, ...signing, type: 'DIGEST', message: digest });
  const { Lines = [] } = site.ask(signer);
  assert.deepEqual(Lines[0], { Time: '2026-01-15T12:01:00.000Z', Count: 50 });
  assert.deepEqual(Lines.at(-1), {
    Time: '2026-01-15T12:02:00.001Z',
    Count: 1,
    Digest: digest.toString('hex'),
  });
  assert.equal(Lines.length, MAX_SIGNATURE_ENTRIES + 2);
});

test('floods of calls and keys stay within the limits, and remove nothing of another key', async (t) => {
  const limits = { keys: 10, lines: 50 };
  await using site = await setUp(t, limits);
  const [signer, idle, late] = [
    await site.create(SIGNING),
    await site.create(SIGNING),
    await site.create(SIGNING),
  ];
  site.intrude();
  await site.engine.sign({ ...signer, ...signing });
  const before = site.ask(signer);
  const flood = await Promise.all(Array.from({ length: 20 }, () => site.create(SIGNING)));
  for (let round = 0; round < 20; round += 1) {
    site.clock.time += 1000;
    await Promise.all(flood.map((key) => site.engine.sign({ ...key, ...signing })));
  }
  await site.engine.sign({ ...late, ...signing });
  assert.deepEqual(site.ask(signer), before);
  assert.deepEqual([site.ask(idle).Answer, site.ask(late).Lines?.length], ['unused', 1]);
  assert.deepEqual(new Set(flood.map((key) => site.ask(key).Answer)), new Set(['used', 'unknown']));
  const keys = site.record.keys();
  const lines = keys.flatMap((key) => site.record.lines(key, 0, 1000));
  assert.deepEqual({ keys: keys.length, lines: lines.length }, limits);
  assert.match(site.record.problem ?? '', /takes no more/);
});
