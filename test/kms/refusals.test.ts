/** Refusals of requests that fit the service model, and what callers see when a part of KMS fails. */
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { after, test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import { EngineError } from '../../src/keys/engine/protocol/messages.ts';
import { destroyWhenDue, expireWhenDue, rotateWhenDue } from '../../src/kms/lifecycle/jobs.ts';
import { keyStoreRowId } from '../../src/kms/model/cloudhsm-key-store.ts';
import { externalStoreTable } from '../../src/kms/model/external-key-store.ts';
import { granteeTable } from '../../src/kms/model/grants.ts';
import { keyTable } from '../../src/kms/model/key.ts';
import { LegalOrderKeys, materialIdOf } from '../../src/kms/operator/disclosure.ts';
import { findNamedKey } from '../../src/kms/operator/find-key.ts';
import { newCall, US_EAST } from '../support/calls.ts';
import { ACCOUNT, type CallOptions, OTHER_ACCOUNT, REGION, startKms } from '../support/kms.ts';
import { needsOneServer } from '../support/one-server.ts';
import { deleteRow, overwriteRow } from '../support/rows.ts';
import { FOREVER, importing, NEW } from './importing.ts';

const kms = await startKms({ takesChosenIds: true });
after(() => kms.stop());
const { describe, encrypt, importInto, request } = importing(() => kms);

const createKey = async (input: object = {}): Promise<string> =>
  (await kms.call('CreateKey', input)).KeyMetadata.Arn;
const keyFor = (KeySpec: string, KeyUsage: string, more = {}) => createKey({ KeySpec, KeyUsage, ...more });
const tagged = (TagKey: string, TagValue: string) => ({ Tags: [{ TagKey, TagValue }] });
const refuses = (code: string, operation: string, input: object, message = /^/, options?: CallOptions) =>
  assert.rejects(kms.call(operation, input, options), { code: `${code}Exception`, message });

const KeyId = await createKey();
const rsa = await keyFor('RSA_2048', 'ENCRYPT_DECRYPT');
const agreeing = await keyFor('ECC_NIST_P256', 'KEY_AGREEMENT');
const { PublicKey } = await kms.call('GetPublicKey', { KeyId: agreeing });
const agreement = { KeyId: agreeing, KeyAgreementAlgorithm: 'ECDH', PublicKey };
const Plaintext = randomBytes(256);
const { CiphertextBlob } = await kms.call('Encrypt', { KeyId, Plaintext });
const OAEP = 'RSAES_OAEP_SHA_256';
const GUEST = `arn:aws:iam::${OTHER_ACCOUNT}:root`;
const OWNER = { Effect: 'Allow', Principal: { AWS: ACCOUNT }, Action: 'kms:*', Resource: '*' };
const grant = { KeyId, GranteePrincipal: GUEST, Operations: ['Decrypt'] };
const MATERIAL = '_custom_key_material_';

test('a dry run returns no MAC and no shared secret', async () => {
  const mac = { KeyId: await keyFor('HMAC_256', 'GENERATE_VERIFY_MAC'), MacAlgorithm: 'HMAC_SHA_256' };
  const { Arn, EncapsulationAlgorithms } = await describe(
    await keyFor('ML_KEM_768', 'ENCAPSULATE_DECAPSULATE'),
  );
  const kem = { KeyId: Arn, EncapsulationAlgorithm: EncapsulationAlgorithms[0] };
  const { SharedSecretCiphertextBlob } = await kms.call('Encapsulate', kem);
  for (const [operation, input] of Object.entries({
    GenerateMac: { ...mac, Message: Plaintext },
    DeriveSharedSecret: agreement,
    Encapsulate: kem,
    Decapsulate: { ...kem, SharedSecretCiphertextBlob },
  }))
    await refuses('DryRunOperation', operation, { ...input, DryRun: true });
});

test('parameters that do not fit together, or do not fit the key, are refused', async () => {
  const withContext = { KeyId: rsa, EncryptionAlgorithm: OAEP, EncryptionContext: { a: 'b' } };
  const toRsa = { CiphertextBlob, DestinationKeyId: rsa, DestinationEncryptionAlgorithm: OAEP };
  const service = 's3.amazonaws.com';
  const Constraints = { EncryptionContextEquals: { a: 'b'.repeat(385) } };
  const signing = { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' };
  for (const [operation, input, message] of [
    ['Encrypt', { ...withContext, Plaintext: Buffer.of(1) }, /EncryptionContext/],
    ['Decrypt', { ...withContext, CiphertextBlob: Plaintext }, /EncryptionContext/],
    ['Decrypt', { DryRun: true, DryRunModifiers: ['IGNORE_CIPHERTEXT'] }, /KeyId is required/],
    ['ReEncrypt', toRsa, /larger than 190 bytes/],
    ['CreateGrant', { ...grant, RetiringPrincipal: GUEST, RetiringServicePrincipal: service }, /either/],
    ['CreateGrant', { KeyId, Operations: ['Decrypt'], GranteeServicePrincipal: service }, /SourceArn/],
    ['CreateGrant', { ...grant, Operations: [] }, /at least one/],
    ['CreateGrant', { ...grant, Constraints }, /at most 384/],
    ['CreateKey', tagged(MATERIAL, ''), /material in base64/],
    ['GetKeyPolicy', { KeyId, PolicyName: 'other' }, /policy name/],
    ['PutKeyPolicy', { KeyId, PolicyName: 'other', Policy: '{}' }, /policy name/],
    ['DeleteAlias', { AliasName: 'name' }, /prefix/],
  ] as const)
    await refuses('Validation', operation, input, message);
  for (const [operation, input, message] of [
    ['CreateKey', { ...signing, Origin: 'AWS_CLOUDHSM' }, /cannot have the origin/],
    ['CreateKey', { Origin: 'EXTERNAL', ...tagged(MATERIAL, 'AAAA') }, /with origin EXTERNAL/],
    ['GenerateDataKeyPair', { KeyId, KeyPairSpec: 'SM2' }, /SM2/],
    ['ReplicateKey', { KeyId, ReplicaRegion: 'abc-abc-abc-123' }, /not served/],
    ['UpdatePrimaryRegion', { KeyId, PrimaryRegion: 'eu-west-1' }, /not a multi-region key/],
  ] as const)
    await refuses('UnsupportedOperation', operation, input, message);
  await refuses('InvalidKeyUsage', 'GenerateDataKeyPair', { KeyId: rsa, KeyPairSpec: 'ECC_NIST_P256' });
  await refuses('NotFound', 'DescribeKey', { KeyId: KeyId.replace('key/', 'kex/') }, /Invalid arn/);
  await refuses('AlreadyExists', 'CreateKey', tagged('_custom_id_', KeyId.slice(-36)));
  await refuses('Tag', 'UntagResource', { KeyId, TagKeys: ['aws:owner'] });
  await refuses('AccessDenied', 'Encrypt', { KeyId: 'alias/aws/s3', Plaintext });
  const managed = (await describe('alias/aws/s3')).Arn;
  await refuses('AccessDenied', 'RevokeGrant', { KeyId: managed, GrantId: 'a' });
});

test('a replica needs valid tags, and both keys must be enabled to change places', async () => {
  const KeyId = await createKey({ MultiRegion: true });
  const region = 'eu-west-1';
  await refuses('Tag', 'ReplicateKey', { KeyId, ReplicaRegion: region, ...tagged('aws:owner', 'a') });
  await kms.call('ReplicateKey', { KeyId, ReplicaRegion: region });
  for (const each of [REGION, region]) {
    const key = { KeyId: KeyId.replace(REGION, each) };
    await kms.call('DisableKey', key, { region: each });
    await refuses('Disabled', 'UpdatePrimaryRegion', { KeyId, PrimaryRegion: region });
    await kms.call('EnableKey', key, { region: each });
  }
  await assert.rejects(findNamedKey(KeyId.slice(-36), kms), { message: /names 2 keys/ });
  await assert.rejects(findNamedKey('alias/none', kms), { code: 'NotFoundException' });
});

test('policies see the alias of a request, and the expiry of imported material in seconds', async () => {
  const ValidTo = kms.clock.time + DAY_MS;
  const deny = (Condition: object) => ({ ...OWNER, Effect: 'Deny', Condition });
  const Statement = [
    OWNER,
    deny({ StringEquals: { 'kms:RequestAlias': 'alias/denied' } }),
    deny({ NumericGreaterThan: { 'kms:ValidTo': ValidTo / 1000 } }),
  ];
  const Policy = JSON.stringify({ Statement });
  const KeyId = await keyFor('HMAC_256', 'GENERATE_VERIFY_MAC', { Origin: 'EXTERNAL', Policy });
  await kms.call('CreateAlias', { AliasName: 'alias/denied', TargetKeyId: KeyId });
  await refuses('AccessDenied', 'DescribeKey', { KeyId: 'alias/denied' });
  assert.deepEqual(await kms.call('DeleteImportedKeyMaterial', { KeyId }), { KeyId });
  const input = await request(KeyId, randomBytes(32), { ValidTo });
  await refuses('AccessDenied', 'ImportKeyMaterial', { ...input, ValidTo: ValidTo + 1000 });
  await kms.call('ImportKeyMaterial', input);
  await refuses('UnsupportedOperation', 'ImportKeyMaterial', { ...input, ...NEW }, /only reimport/);
});

test('a grantee cannot replace an exact encryption context with a subset', async () => {
  const context = { a: 'b' };
  const exact = { ...grant, KeyId: await createKey(), Constraints: { EncryptionContextEquals: context } };
  await kms.call('CreateGrant', { ...exact, Operations: ['CreateGrant', 'Decrypt'] });
  const guest = { account: OTHER_ACCOUNT };
  await kms.call('CreateGrant', exact, guest);
  const wider = { ...exact, Constraints: { EncryptionContextSubset: context } };
  await refuses('AccessDenied', 'CreateGrant', wider, /^/, guest);
});

test('a key has at most 50,000 grants, and 1,000 for one grantee', async () => {
  const KeyId = await createKey();
  const key = await findNamedKey(KeyId, kms);
  await kms.rows.commit(granteeTable.insert(`${key.id}/${OTHER_ACCOUNT}`, { grants: Array(1000).fill('a') }));
  await refuses('LimitExceeded', 'CreateGrant', { ...grant, KeyId }, /1000 grants/);
  await kms.rows.commit(keyTable.update(key, { ...key.value, grants: 50_000 }));
  await refuses('LimitExceeded', 'CreateGrant', { ...grant, KeyId }, /50000 grants/);
});

test('timers that are early or out of date, and calls that change nothing, leave the key as it is', async () => {
  for (const KeyId of [await createKey(), await createKey({ Origin: 'EXTERNAL' })]) {
    if ((await describe(KeyId)).Origin === 'EXTERNAL') await importInto(KeyId, randomBytes(32));
    const before = await findNamedKey(KeyId, kms);
    const { account, region, id: keyId, materials, origin } = before.value;
    const timer = { account, region, keyId, materialId: materials[0]?.id ?? '' };
    for (const each of [timer, { ...timer, keyId: randomUUID() }]) {
      await rotateWhenDue(each, kms.kms);
      await destroyWhenDue(each, kms.clock.time, kms.kms);
      await expireWhenDue(each, kms.clock.time, kms.kms);
    }
    await kms.call('EnableKey', { KeyId });
    if (origin === 'AWS_KMS') await kms.call('DisableKeyRotation', { KeyId });
    assert.deepEqual(await findNamedKey(KeyId, kms), before);
  }
});

test('a primary key waits for its deletion until its last replica is gone', async () => {
  const KeyId = await createKey({ MultiRegion: true });
  const regions = ['eu-west-1', 'eu-west-2'];
  for (const ReplicaRegion of regions) await kms.call('ReplicateKey', { KeyId, ReplicaRegion });
  await kms.call('ScheduleKeyDeletion', { KeyId });
  for (const region of regions) {
    assert.equal((await describe(KeyId)).KeyState, 'PendingReplicaDeletion');
    const replica = KeyId.replace(REGION, region);
    const { DeletionDate } = await kms.call('ScheduleKeyDeletion', { KeyId: replica }, { region });
    const { value } = await findNamedKey(replica, kms);
    await destroyWhenDue({ ...value, keyId: value.id }, DeletionDate, kms.kms);
  }
  assert.equal((await describe(KeyId)).KeyState, 'PendingDeletion');
});

test('imported material that is deleted during a call makes the key pending import', async () => {
  const KeyId = await createKey({ Origin: 'EXTERNAL' });
  const { KeyMaterialId } = await importInto(KeyId, randomBytes(32));
  await deleteRow(kms.rows, 'material', `${(await findNamedKey(KeyId, kms)).id}/${KeyMaterialId}`);
  await assert.rejects(encrypt(KeyId), { code: 'KMSInvalidStateException' });
});

test(
  'a fault of the server is not reported as a mistake of the caller',
  needsOneServer('replaces its methods'),
  async (t) => {
    const { backend, generator, imports, keys, principals } = kms.kms;
    const imported = await request(await createKey({ Origin: 'EXTERNAL' }), randomBytes(32), FOREVER);
    const toRsa = { CiphertextBlob, DestinationKeyId: rsa, DestinationEncryptionAlgorithm: OAEP };
    const fail = () => Promise.reject(new EngineError('unavailable', 'the engine has ended'));
    for (const [operation, input, breakPart] of [
      ['Decrypt', { CiphertextBlob }, () => t.mock.method(backend, 'use', fail)],
      ['Decrypt', { CiphertextBlob, KeyId }, () => t.mock.method(keys, 'find', fail)],
      ['ReEncrypt', toRsa, () => t.mock.method(backend, 'reEncrypt', fail)],
      ['DeriveSharedSecret', agreement, () => t.mock.method(backend, 'use', fail)],
      ['ImportKeyMaterial', imported, () => t.mock.method(imports, 'importMaterial', fail)],
      ['CreateKey', tagged(MATERIAL, 'AAAA'), () => t.mock.method(generator, 'create', fail)],
      [
        'CreateKey',
        { Policy: JSON.stringify({ Statement: OWNER }) },
        () => t.mock.method(principals, 'toIds', fail),
      ],
    ] as const) {
      breakPart();
      assert.equal((await kms.error(operation, input)).fault, 'server', operation);
      t.mock.restoreAll();
    }
  },
);

test('a legal order states why a ciphertext is withheld', async () => {
  const keys = new LegalOrderKeys(kms.kms, kms.clock);
  const given = { KeyId, CiphertextBlob: Buffer.from(CiphertextBlob).toString('base64') };
  assert.deepEqual(Buffer.from((await keys.decrypt(ACCOUNT, given)).plaintext), Plaintext);
  assert.equal(materialIdOf({ ...given, EncryptionAlgorithm: OAEP }), '');
  await assert.rejects(keys.decrypt(OTHER_ACCOUNT, given), /does not name/);
  for (const [change, reason] of [
    [{ KeyId: KeyId.slice(0, -36) + randomUUID() }, /was destroyed/],
    [{ EncryptionAlgorithm: OAEP }, /does not decrypt/],
    [{ EncryptionContext: { a: 'b' } }, /does not decrypt/],
  ] as const)
    await assert.rejects(keys.decrypt(ACCOUNT, { ...given, ...change }), reason);
});

test('a legal order never uses a key in a CloudHSM key store, and states whether it could', async () => {
  for (const [state, reason] of [
    ['own', /store is connected/],
    ['discarded', /that is disconnected/],
  ] as const) {
    const key = { value: { origin: 'AWS_CLOUDHSM' }, store: { type: 'AWS_CLOUDHSM', credential: { state } } };
    const keys = new LegalOrderKeys({ keys: { get: async () => key } } as never, kms.clock);
    const given = { KeyId, CiphertextBlob: Buffer.from(CiphertextBlob).toString('base64') };
    await assert.rejects(keys.decrypt(ACCOUNT, given), reason);
  }
});

test('an external key is not used outside a call, or if its store was disconnected during the call', async () => {
  const { keyStores } = kms.stores;
  const store = { account: ACCOUNT, region: US_EAST, id: 'cks-1' };
  const record = { ...store, name: 'outside', type: 'EXTERNAL_KEY_STORE', state: 'DISCONNECTED' };
  await overwriteRow(kms.rows, externalStoreTable.name, keyStoreRowId(store, store.id), record);
  assert.ok(await keyStores.getExternal(store, store.id));
  const { backend } = kms.kms;
  const ids = { keyArn: KeyId, materialId: 'material' };
  const inner = { ...ids, backend: 'engine', binding: Buffer.of(), token: Buffer.of() } as const;
  const material = { ...ids, backend: 'external', inner, store, xksKeyId: 'key', name: Buffer.of() } as const;
  const use = { use: 'encrypt', plaintext: Plaintext, context: Buffer.of() } as const;
  await assert.rejects(async () => backend.use(material, use), /only a call of KMS/);
  await assert.rejects(async () => backend.use(material, use, newCall()), {
    code: 'KMSInvalidStateException',
  });
});

test('if a restored server destroys a primary key, its replica becomes primary and rotates', async () => {
  const primary = await createKey({ MultiRegion: true });
  const region = 'eu-west-1';
  await kms.call('EnableKeyRotation', { KeyId: primary, RotationPeriodInDays: 90 });
  await kms.call('ReplicateKey', { KeyId: primary, ReplicaRegion: region });
  const { id, value } = await findNamedKey(primary, kms);
  await overwriteRow(kms.rows, 'key', id, { ...value, state: 'PendingDeletion', deletionDate: 0 });
  await destroyWhenDue(
    { account: value.account, region: value.region, keyId: value.id },
    kms.clock.time,
    kms.kms,
  );
  await kms.passDays(91);
  await kms.runJobs();
  const ask = (operation: string) => kms.call(operation, { KeyId: value.id }, { region });
  assert.equal((await ask('DescribeKey')).KeyMetadata.MultiRegionConfiguration.MultiRegionKeyType, 'PRIMARY');
  assert.equal((await ask('ListKeyRotations')).Rotations.length, 1);
});
