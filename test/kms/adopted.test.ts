/** Keys that keep their id in a migration, and keys that adopt the ciphertexts of another KMS. */

import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { after, before, test } from 'node:test';
import { KEY_ID_TAG, KEY_SOURCE_TAG } from '../../src/base/aws/migration.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { assertDefined, newKeyId, parseKeyId } from '../../src/base/ids.ts';
import { readKeyExposures } from '../../src/kms/index.ts';
import { adopt, findAdopted, findOwnKey, hashCiphertext } from '../../src/kms/model/migration/adopted.ts';
import { policyOf } from '../support/any-service.ts';
import { ACCOUNT, OTHER_ACCOUNT, REGION, startKms, type TestKms } from '../support/kms.ts';

let kms: TestKms;
before(async () => {
  kms = await startKms();
});
after(() => kms.stop());

const Plaintext = Buffer.from('data key');
const EncryptionContext = { app: 'a' };
const ELSEWHERE = { region: 'us-west-2' };

const keeping = (id: string, more: object = {}) => ({
  MultiRegion: id.startsWith('mrk-'),
  Tags: [
    { TagKey: KEY_ID_TAG, TagValue: id },
    { TagKey: KEY_SOURCE_TAG, TagValue: 'aws' },
  ],
  ...more,
});
const create = async (input: object = {}): Promise<string> =>
  (await kms.call('CreateKey', input)).KeyMetadata.KeyId;
const encrypt = async (KeyId: string): Promise<Buffer> =>
  Buffer.from((await kms.call('Encrypt', { KeyId, Plaintext, EncryptionContext })).CiphertextBlob);

interface Adoption {
  readonly old?: Buffer;
  readonly account?: typeof ACCOUNT;
  readonly source?: string;
  readonly time?: number;
  /** The replacement. By default, it is encrypted now. */
  readonly ciphertext?: Buffer;
}

async function adoptUnder(KeyId: string, given: Adoption = {}) {
  const { old = randomBytes(184), account = ACCOUNT, source = 'aws', time = 0 } = given;
  const ciphertext = given.ciphertext ?? (await encrypt(KeyId));
  const key = await findOwnKey(kms.rows, { account, region: REGION }, ciphertext);
  await kms.rows.commit(await adopt(kms.rows, key, { old, ciphertext }, { source, time }));
  return { CiphertextBlob: old, EncryptionContext };
}

const exposuresOf = async (KeyId: string) =>
  (await readKeyExposures(kms.rows, { account: ACCOUNT, id: assertDefined(parseKeyId(KeyId), 'id') })).own;

const opens = async (...request: [input: object, options?: object]) =>
  assert.deepEqual(Buffer.from((await kms.call('Decrypt', ...request)).Plaintext), Plaintext);
const refusal = async (...request: [input: object, options?: object]) =>
  (await kms.error('Decrypt', ...request)).code;

async function destroy(KeyId: string, options = {}): Promise<void> {
  await kms.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 }, options);
  await kms.passDays(8);
  await kms.runJobs();
  await kms.runJobs();
}

test('context, state and policy apply to an adopted ciphertext as to any other', async () => {
  const KeyId = await create();
  const old = await adoptUnder(KeyId);
  await opens({ ...old, KeyId });
  const { CiphertextBlob } = await kms.call('ReEncrypt', {
    CiphertextBlob: old.CiphertextBlob,
    SourceEncryptionContext: EncryptionContext,
    DestinationKeyId: await create(),
  });
  await opens({ CiphertextBlob });

  assert.equal(await refusal({ ...old, EncryptionContext: {} }), 'InvalidCiphertextException');
  assert.equal(await refusal({ ...old, KeyId: await create() }), 'IncorrectKeyException');
  assert.equal(await refusal(old, { account: OTHER_ACCOUNT }), 'InvalidCiphertextException');
  await kms.call('DisableKey', { KeyId });
  assert.equal(await refusal(old), 'DisabledException');
  await kms.call('EnableKey', { KeyId });
  const all = {
    Effect: 'Allow',
    Principal: { AWS: [ACCOUNT, OTHER_ACCOUNT] },
    Action: 'kms:*',
    Resource: '*',
  };
  const Policy = policyOf(all, {
    ...all,
    Effect: 'Deny',
    Principal: { AWS: ACCOUNT },
    Action: 'kms:Decrypt',
  });
  await kms.call('PutKeyPolicy', { KeyId, Policy });
  assert.equal(await refusal(old), 'AccessDeniedException');
  await opens({ ...old, KeyId: `arn:aws:kms:${REGION}:${ACCOUNT}:key/${KeyId}` }, { account: OTHER_ACCOUNT });
});

test('the ciphertext of another Lockholm is adopted, although its header names a key here', async () => {
  const KeyId = await create();
  const foreign = await encrypt(KeyId);
  // These bytes are the id of the material.
  foreign.fill(7, 24, 56);
  assert.equal(await refusal({ CiphertextBlob: foreign, EncryptionContext }), 'InvalidCiphertextException');
  await opens(await adoptUnder(KeyId, { old: foreign }));
});

test('no ciphertext gets another meaning, even after its key was destroyed', async () => {
  const [KeyId, ordinary] = [await create(), await create()];
  const { CiphertextBlob } = await adoptUnder(KeyId);
  await assert.rejects(adoptUnder(await create(), { old: CiphertextBlob }), {
    code: 'AlreadyExistsException',
  });
  const own = await encrypt(ordinary);
  await assert.rejects(adoptUnder(KeyId, { old: own }), { code: 'AlreadyExistsException' });
  await destroy(ordinary);
  await assert.rejects(adoptUnder(KeyId, { old: own }), { code: 'AlreadyExistsException' });
});

test('another account’s key, an AWS managed key and a key that is pending deletion adopt nothing', async () => {
  const KeyId = await create();
  await assert.rejects(adoptUnder(KeyId, { account: OTHER_ACCOUNT }), { code: 'ValidationException' });
  const ciphertext = await encrypt(KeyId);
  const key = assertDefined(
    await findOwnKey(kms.rows, { account: ACCOUNT, region: REGION }, ciphertext),
    'key',
  );
  const managed = { ...key, value: { ...key.value, manager: 'AWS' } } as const;
  await assert.rejects(
    adopt(kms.rows, managed, { old: randomBytes(184), ciphertext }, { source: 'aws', time: 0 }),
    { code: 'ValidationException' },
  );
  await kms.call('ScheduleKeyDeletion', { KeyId });
  await assert.rejects(adoptUnder(KeyId, { ciphertext }), { code: 'ValidationException' });
  assert.deepEqual(await exposuresOf(KeyId), []);
});

test('a key records the last day of each source, and refuses a source that it could not record', async () => {
  const KeyId = await create(keeping(newKeyId()));
  const created = await exposuresOf(KeyId);
  const others = Array.from({ length: 15 }, (_, i) => `a${i + 10}.example`);
  for (const source of others)
    for (const time of [DAY_MS, 2 * DAY_MS, 0]) await adoptUnder(KeyId, { source, time });
  await assert.rejects(adoptUnder(KeyId, { source: 'one-more' }), { code: 'LimitExceededException' });
  await opens(await adoptUnder(KeyId));
  const expected = [...others.map((source) => ({ source, time: 2 * DAY_MS })), ...created];
  assert.deepEqual(await exposuresOf(KeyId), expected);
});

test('replicas open an adopted ciphertext, and its row is deleted with the last of the keys', async () => {
  const KeyId = await create({ MultiRegion: true });
  const [old, kept] = [await adoptUnder(KeyId), await adoptUnder(await create())];
  await kms.call('ReplicateKey', { KeyId, ReplicaRegion: ELSEWHERE.region });
  await opens(old, ELSEWHERE);
  await destroy(KeyId, ELSEWHERE);
  await opens(old);
  await destroy(KeyId);
  assert.equal(await findAdopted(kms.rows, ACCOUNT, hashCiphertext(old.CiphertextBlob)), undefined);
  await opens(kept);
  assert.deepEqual(await exposuresOf(KeyId), [{ source: 'aws', time: 0 }]);
});

test('the tags that choose an id are stored, as Terraform expects, and cannot change the id', async () => {
  await create({
    Tags: [
      { TagKey: KEY_ID_TAG, TagValue: randomUUID() },
      { TagKey: KEY_SOURCE_TAG, TagValue: '[2001:db8::1]:4566' },
    ],
  });
  const { Tags } = keeping(newKeyId());
  const KeyId = await create({ Tags });
  assert.deepEqual((await kms.call('ListResourceTags', { KeyId })).Tags, Tags);
  await kms.call('TagResource', { KeyId, Tags });
  assert.equal((await kms.error('TagResource', { KeyId: await create(), Tags })).code, 'ValidationException');
});

test('an id is never used twice, in any Region', async () => {
  const ids = [await create(keeping(newKeyId())), await create(), await create({ Origin: 'EXTERNAL' })];
  const areTaken = async () => {
    for (const id of ids)
      for (const options of [{}, ELSEWHERE])
        assert.equal((await kms.error('CreateKey', keeping(id), options)).code, 'AlreadyExistsException');
  };
  await areTaken();
  for (const id of ids) await destroy(id);
  await areTaken();

  const twice = keeping(newKeyId());
  const race = await Promise.allSettled([create(twice), kms.call('CreateKey', twice, ELSEWHERE)]);
  assert.deepEqual(race.map(({ status }) => status).sort(), ['fulfilled', 'rejected']);
});

test('a key that is not for symmetric encryption keeps its id only with imported material', async () => {
  const hmac = keeping(newKeyId(), { KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' });
  assert.equal((await kms.error('CreateKey', hmac)).code, 'UnsupportedOperationException');
  await create({ ...hmac, Origin: 'EXTERNAL' });
  for (const input of [
    { Tags: keeping(newKeyId()).Tags.slice(0, 1) },
    keeping(newKeyId(), { MultiRegion: true }),
  ])
    assert.equal((await kms.error('CreateKey', input)).code, 'ValidationException');
});
