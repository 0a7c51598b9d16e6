/**
 * The adoption of ciphertexts between two servers. The stories in test/system/migrate/ use the real clients.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { after, test } from 'node:test';
import { KMS } from '@aws-sdk/client-kms';
import { KEY_ID_TAG, KEY_SOURCE_TAG } from '../../../src/base/aws/migration.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { Failure } from '../../../src/cli/terminal/failure.ts';
import type { AdoptJob } from '../../../src/client-tools/migration/ciphertexts/adopt.ts';
import { Adopter } from '../../../src/client-tools/migration/ciphertexts/adopter.ts';
import { lockholmOf } from '../../support/migration.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { readCredentials } from '../../system/clients/environment.ts';

const [first, second] = await Promise.all([startServer(), startServer()]);
after(() => Promise.all([first.stop(), second.stop()]));
const region = 'us-east-1';
const storeOf = ({ endpoint, credentialsFile }: TestServer) => ({
  endpoint,
  credentials: readCredentials(credentialsFile),
});
const old = new KMS({ ...storeOf(first), region });
const kms = new KMS({ ...storeOf(second), region });

const { Arn: key = '', KeyId: id } = (await old.createKey({})).KeyMetadata ?? {};
const { Arn: leftBehind = '' } = (await old.createKey({})).KeyMetadata ?? {};
const Tags = [
  { TagKey: KEY_ID_TAG, TagValue: id },
  { TagKey: KEY_SOURCE_TAG, TagValue: 'aws' },
];
const { Arn: keyHere = '' } = (await kms.createKey({ Tags })).KeyMetadata ?? {};

type Context = Record<string, string>;

function newAdopter(more: Partial<AdoptJob> = {}) {
  const causes: string[] = [];
  const adopter = new Adopter({
    sourceKms: () => old,
    kms: () => kms,
    regions: [region],
    keyFor: (arn) => (arn === key ? keyHere : undefined),
    contexts: [],
    lockholm: lockholmOf(storeOf(second)),
    report: ({ cause, isIncomplete }) => causes.push(isIncomplete ? cause : `(${cause})`),
    ...more,
  });
  return { adopter, causes };
}

async function encrypt(EncryptionContext: Context = {}, KeyId = key, client = old): Promise<string> {
  const { CiphertextBlob = [] } = await client.encrypt({
    KeyId,
    Plaintext: Buffer.from('secret'),
    EncryptionContext,
  });
  return Buffer.from(CiphertextBlob).toString('base64');
}

const opensHere = (blob: string, EncryptionContext: Context = {}): Promise<boolean> =>
  kms.decrypt({ CiphertextBlob: Buffer.from(blob, 'base64'), EncryptionContext }).then(
    ({ Plaintext = [] }) => `${Buffer.from(Plaintext)}` === 'secret',
    () => false,
  );

const linesOf = (...lines: readonly unknown[]) =>
  Readable.from(lines.map((line) => `${JSON.stringify(line)}\n`));

test("the S3 Encryption Client's keys are adopted from metadata and from instruction files", async () => {
  const context = { 'aws:x-amz-cek-alg': 'AES/GCM/NoPadding' };
  const blobs = [await encrypt(context), await encrypt(context), await encrypt(context)] as const;
  const members = (blob: string) => ({
    'x-amz-wrap-alg': 'kms+context',
    'x-amz-key-v2': blob,
    'x-amz-matdesc': JSON.stringify(context),
  });
  const { adopter, causes } = newAdopter();
  await adopter.scan('a', Buffer.alloc(0), members(blobs[0]));
  await adopter.scan('b', Buffer.from(JSON.stringify(members(blobs[1]))), {});
  await adopter.scan('c', Buffer.alloc(0), {
    'x-amz-w': '12',
    'x-amz-3': blobs[2],
    'x-amz-t': JSON.stringify(context),
  });
  assert.deepEqual([causes, [...adopter.counts]], [[], [[keyHere, 3]]]);
  for (const blob of blobs)
    assert.deepEqual([await opensHere(blob, context), await opensHere(blob)], [true, false]);
});

test("the examples' files in a folder need their context, and links are not followed", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-scan-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const context = { purpose: 'backup' };
  const [shell, binary] = [await encrypt(), await encrypt(context)];
  const bytes = Buffer.from(binary, 'base64');
  mkdirSync(join(folder, 'below'));
  writeFileSync(join(folder, 'shell'), `LKSHELL1\n${shell}\nSalted__`);
  writeFileSync(
    join(folder, 'below/binary'),
    Buffer.concat([Buffer.from('LKFILE1\n'), Buffer.of(bytes.length >> 8, bytes.length), bytes]),
  );
  symlinkSync(folder, join(folder, 'loop'));
  const without = newAdopter();
  await without.adopter.scanFolder(folder);
  await without.adopter.scanFolder(join(folder, 'missing'));
  assert.deepEqual(without.causes, [
    '(symbolic-link)',
    'blob-not-decrypted:InvalidCiphertextException',
    'unreadable',
  ]);
  await newAdopter({ contexts: [context] }).adopter.scanFolder(folder);
  assert.deepEqual([await opensHere(shell), await opensHere(binary, context)], [true, true]);
});

test('a blob that names its key is decrypted at the source only once, and one that was made here is left alone', async () => {
  let calls = 0;
  const sourceKms = () => {
    calls += 1;
    return old;
  };
  const line = { CiphertextBlob: await encrypt(), KeyId: key };
  for (const _ of [1, 2]) await newAdopter({ sourceKms }).adopter.readLines(linesOf(line, line));
  assert.equal(calls, 1);
  const { adopter, causes } = newAdopter();
  await adopter.readLines(
    linesOf({ CiphertextBlob: await encrypt({}, keyHere, kms) }, 'text', { CiphertextBlob: '' }),
  );
  assert.deepEqual([causes, adopter.counts.size], [['bad-line', 'bad-line'], 0]);
});

test('a blob that was adopted under another key is reported, and one under its own key is not', async () => {
  const Tags = [
    { TagKey: KEY_ID_TAG, TagValue: randomUUID() },
    { TagKey: KEY_SOURCE_TAG, TagValue: 'aws' },
  ];
  const { Arn: wrongKey = '' } = (await kms.createKey({ Tags })).KeyMetadata ?? {};
  const [taken, honest] = [await encrypt(), await encrypt()];
  await lockholmOf(storeOf(second))('AdoptCiphertext', {
    SourceCiphertextBlob: Buffer.from(taken, 'base64'),
    CiphertextBlob: Buffer.from(await encrypt({}, wrongKey, kms), 'base64'),
  });
  const { adopter, causes } = newAdopter();
  await adopter.readLines(linesOf({ CiphertextBlob: honest }, { CiphertextBlob: honest }));
  assert.deepEqual([causes, [...adopter.counts]], [[], [[keyHere, 1]]]);
  await adopter.readLines(linesOf({ CiphertextBlob: taken }, { CiphertextBlob: taken, KeyId: key }));
  assert.deepEqual(causes, ['blob-differs', 'blob-differs']);
});

test('a scanned file without a known format is listed, but a copied object is not', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-scan-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const raw = Buffer.from(await encrypt(), 'base64');
  writeFileSync(join(folder, 'raw'), raw);
  const { adopter, causes } = newAdopter();
  await adopter.scan('object', raw, {});
  await adopter.scanFolder(folder);
  assert.deepEqual(causes, ['(no-blob-found)']);
});

test("a file cannot move another key's plaintext, or a service's, under a key that came over", async () => {
  const service = { 'aws:ebs:id': 'vol-1' };
  const [foreign, reserved] = [await encrypt({}, leftBehind), await encrypt(service)];
  const { adopter, causes } = newAdopter();
  await adopter.readLines(
    linesOf(
      { CiphertextBlob: foreign, KeyId: key },
      { CiphertextBlob: reserved, EncryptionContext: service },
    ),
  );
  assert.deepEqual(causes.sort(), ['(blob-of-other-key)', '(blob-of-service)']);
  assert.deepEqual([await opensHere(foreign), await opensHere(reserved, service)], [false, false]);
});

test('an invalid login at the source ends the run', async () => {
  const credentials = { accessKeyId: 'AKIAIOSFODNN7EXAMPLE', secretAccessKey: 'unknown' };
  const { adopter } = newAdopter({
    sourceKms: () => new KMS({ endpoint: first.endpoint, region, credentials }),
  });
  await assert.rejects(adopter.readLines(linesOf({ CiphertextBlob: await encrypt() })), Failure);
});

test('a file with ciphertexts that are only listed is scanned again, so that each run lists it', async () => {
  const { adopter, causes } = newAdopter();
  assert.equal(await adopter.scan('cut', Buffer.from('a: ENC[AES256_GCM,data:AAAA]'), {}), false);
  assert.equal(await adopter.scan('plain', Buffer.from('text'), {}), true);
  assert.deepEqual(causes, ['(sops-unread)']);
});

test('a lack of space here ends the run', async (t) => {
  const AccountId = keyHere.split(':')[4] ?? '';
  await callOperator(second.data, 'SetStorageLimit', { AccountId, Limit: 1 });
  t.after(() => callOperator(second.data, 'SetStorageLimit', { AccountId }));
  const lines = linesOf({ CiphertextBlob: await encrypt() });
  await assert.rejects(newAdopter().adopter.readLines(lines), /no space left/);
});
