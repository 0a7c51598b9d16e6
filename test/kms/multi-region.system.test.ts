/** Multi-Region keys: what related keys share, and what each has of its own. */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import { materialTable } from '../../src/kms/material/rows.ts';
import { jobTable } from '../../src/platform/jobs/job-record.ts';
import { startKms, type TestKms } from '../support/kms.ts';
import { FOREVER, importing, NEW, plain } from './importing.ts';

const HOME = 'eu-central-1';
const OTHER = 'eu-west-3';
const THIRD = 'us-west-2';

let kms: TestKms;
before(async () => {
  kms = await startKms({ takesChosenIds: true });
});
after(() => kms.stop());

/** KMS as a client of that Region has it. */
const at = (region: string): TestKms => ({
  ...kms,
  call: (operation, input) => kms.call(operation, input, { region }),
  error: (operation, input) => kms.error(operation, input, { region }),
});
const call = (region: string, operation: string, input: object) => at(region).call(operation, input);
const describe = async (region: string, KeyId: string) =>
  (await call(region, 'DescribeKey', { KeyId })).KeyMetadata;
const arnIn = (region: string, KeyId: string): string => `arn:aws:kms:${region}:111122223333:key/${KeyId}`;

async function replicated(regions: readonly string[], more: object = {}): Promise<string> {
  const { KeyId } = (await call(HOME, 'CreateKey', { MultiRegion: true, ...more })).KeyMetadata;
  for (const ReplicaRegion of regions) await call(HOME, 'ReplicateKey', { KeyId, ReplicaRegion });
  return KeyId;
}
const encrypt = async (region: string, KeyId: string) =>
  (await call(region, 'Encrypt', { KeyId, Plaintext: plain })).CiphertextBlob;
async function decrypts(region: string, CiphertextBlob: Uint8Array): Promise<string> {
  const opened = await call(region, 'Decrypt', { CiphertextBlob });
  assert.deepEqual(Buffer.from(opened.Plaintext), plain);
  return opened.KeyId;
}

test("a ciphertext from one Region decrypts in every other, under that Region's key", async () => {
  const KeyId = await replicated([OTHER, THIRD]);
  const made = await encrypt(HOME, KeyId);
  assert.equal(await decrypts(OTHER, made), arnIn(OTHER, KeyId));
  assert.equal(await decrypts(HOME, await encrypt(THIRD, KeyId)), arnIn(HOME, KeyId));
  const { KeyId: another } = (await call(OTHER, 'CreateKey', {})).KeyMetadata;
  const moved = await call(OTHER, 'ReEncrypt', { CiphertextBlob: made, DestinationKeyId: another });
  assert.equal(moved.SourceKeyId, arnIn(OTHER, KeyId));
  await decrypts(OTHER, moved.CiphertextBlob);
  assert.equal(
    (await at('eu-north-1').error('Decrypt', { CiphertextBlob: made })).code,
    'AccessDeniedException',
  );
});

test('related keys list each other, and share only their key material', async () => {
  const KeyId = await replicated([], {
    Description: 'primary',
    Tags: [{ TagKey: 'of', TagValue: 'primary' }],
  });
  const made = await call(HOME, 'ReplicateKey', {
    KeyId,
    ReplicaRegion: OTHER,
    Description: 'replica',
    Tags: [{ TagKey: 'of', TagValue: 'replica' }],
  });
  assert.deepEqual(made.ReplicaTags, [{ TagKey: 'of', TagValue: 'replica' }]);
  const primary = await describe(HOME, KeyId);
  const replica = await describe(OTHER, KeyId);
  assert.equal(replica.KeyState, 'Enabled');
  assert.equal(replica.CurrentKeyMaterialId, primary.CurrentKeyMaterialId);
  assert.deepEqual([primary.Description, replica.Description], ['primary', 'replica']);
  const related = {
    PrimaryKey: { Arn: arnIn(HOME, KeyId), Region: HOME },
    ReplicaKeys: [{ Arn: arnIn(OTHER, KeyId), Region: OTHER }],
  };
  assert.deepEqual(primary.MultiRegionConfiguration, { MultiRegionKeyType: 'PRIMARY', ...related });
  assert.deepEqual(replica.MultiRegionConfiguration, { MultiRegionKeyType: 'REPLICA', ...related });

  const AliasName = 'alias/of-the-replica';
  await call(OTHER, 'CreateAlias', { AliasName, TargetKeyId: KeyId });
  assert.equal((await at(HOME).error('DescribeKey', { KeyId: AliasName })).code, 'NotFoundException');
  await call(OTHER, 'CreateGrant', {
    KeyId,
    GranteePrincipal: 'arn:aws:iam::111122223333:root',
    Operations: ['Decrypt'],
  });
  assert.equal((await call(HOME, 'ListGrants', { KeyId })).Grants.length, 0);
  await call(OTHER, 'DisableKey', { KeyId });
  await decrypts(HOME, await encrypt(HOME, KeyId));
  assert.equal((await at(OTHER).error('Encrypt', { KeyId, Plaintext: plain })).code, 'DisabledException');
});

test('a custom id must have the multi-Region format, and does not make separate keys related', async () => {
  const created = (MultiRegion: boolean, TagValue: string) => ({
    MultiRegion,
    Tags: [{ TagKey: '_custom_id_', TagValue }],
  });
  const uuid = '12345678-1234-4234-8234-123456789012';
  const KeyId = `mrk-${'12'.repeat(16)}`;
  for (const input of [created(true, uuid), created(false, KeyId)])
    assert.equal((await at(HOME).error('CreateKey', input)).code, 'UnsupportedOperationException');
  await call(HOME, 'CreateKey', created(true, KeyId));
  await call(OTHER, 'CreateKey', created(true, KeyId));
  const replica = { KeyId, ReplicaRegion: OTHER };
  assert.equal((await at(HOME).error('ReplicateKey', replica)).code, 'AlreadyExistsException');
});

test('asymmetric and HMAC keys can be replicated too', async () => {
  const signing = await replicated([OTHER], { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' });
  const Message = Buffer.from('message');
  const signed = { KeyId: signing, Message, SigningAlgorithm: 'ECDSA_SHA_256' };
  const { Signature } = await call(HOME, 'Sign', signed);
  assert.equal((await call(OTHER, 'Verify', { ...signed, Signature })).SignatureValid, true);
  const hmac = await replicated([OTHER], { KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' });
  const authenticated = { KeyId: hmac, Message, MacAlgorithm: 'HMAC_SHA_256' };
  const { Mac } = await call(OTHER, 'GenerateMac', authenticated);
  assert.equal((await call(HOME, 'VerifyMac', { ...authenticated, Mac })).MacValid, true);
});

test('the rotation of the primary key reaches its replicas, whatever their state', async () => {
  const KeyId = await replicated([OTHER]);
  await call(HOME, 'EnableKeyRotation', { KeyId, RotationPeriodInDays: 90 });
  const { KeyRotationEnabled, RotationPeriodInDays } = await call(OTHER, 'GetKeyRotationStatus', { KeyId });
  assert.deepEqual([KeyRotationEnabled, RotationPeriodInDays], [true, 90]);
  const old = await encrypt(OTHER, KeyId);
  await call(OTHER, 'DisableKey', { KeyId });
  const { pass, runJobs } = importing(() => kms);
  await pass(91);
  await runJobs();
  await call(OTHER, 'EnableKey', { KeyId });
  await runJobs();
  const primary = await describe(HOME, KeyId);
  const replica = await describe(OTHER, KeyId);
  assert.equal(replica.CurrentKeyMaterialId, primary.CurrentKeyMaterialId);
  assert.equal((await call(OTHER, 'ListKeyRotations', { KeyId })).Rotations.length, 1);
  await decrypts(HOME, old);
  await decrypts(OTHER, await encrypt(HOME, KeyId));
  // One that is made later has the older material too.
  await call(HOME, 'ReplicateKey', { KeyId, ReplicaRegion: THIRD });
  await decrypts(THIRD, old);
});

// We have no response of AWS for these two requests.
test('a single-Region key cannot be replicated, and a replica cannot be rotated on demand', async () => {
  const code = 'UnsupportedOperationException';
  const { Arn } = (await call(HOME, 'CreateKey', {})).KeyMetadata;
  await assert.rejects(call(HOME, 'ReplicateKey', { KeyId: Arn, ReplicaRegion: OTHER }), {
    code,
    wireMessage: `${Arn} is not a multi-region key.`,
  });
  const replica = arnIn(OTHER, await replicated([OTHER]));
  await assert.rejects(call(OTHER, 'RotateKeyOnDemand', { KeyId: replica }), {
    code,
    wireMessage: `${replica} is a multi-region replica key which is not valid for RotateKeyOnDemand.`,
  });
});

test('another Region becomes the primary one, and rotates the keys from then on', async () => {
  const KeyId = await replicated([OTHER, THIRD]);
  await call(HOME, 'EnableKeyRotation', { KeyId, RotationPeriodInDays: 90 });
  await call(HOME, 'UpdatePrimaryRegion', { KeyId, PrimaryRegion: OTHER });
  for (const region of [HOME, OTHER, THIRD]) {
    const { PrimaryKey, ReplicaKeys } = (await describe(region, KeyId)).MultiRegionConfiguration;
    assert.equal(PrimaryKey.Region, OTHER);
    assert.deepEqual(
      ReplicaKeys.map(({ Region }: { Region: string }) => Region),
      [HOME, THIRD],
    );
  }
  assert.equal((await at(HOME).error('RotateKeyOnDemand', { KeyId })).code, 'UnsupportedOperationException');
  const { pass, runJobs } = importing(() => kms);
  await pass(91);
  await runJobs();
  assert.equal((await call(HOME, 'ListKeyRotations', { KeyId })).Rotations.length, 1);
});

test('concurrent changes in several Regions leave related keys consistent', async () => {
  const KeyId = await replicated([OTHER]);
  const changes = Array.from({ length: 5 }, () => [
    call(HOME, 'RotateKeyOnDemand', { KeyId }),
    call(OTHER, 'TagResource', { KeyId, Tags: [{ TagKey: 'a', TagValue: 'b' }] }),
    call(HOME, 'EnableKeyRotation', { KeyId }),
  ]);
  await Promise.all([...changes.flat(), call(HOME, 'ReplicateKey', { KeyId, ReplicaRegion: THIRD })]);
  const input = { KeyId, IncludeKeyMaterial: 'ALL_KEY_MATERIAL' };
  const materials = async (region: string): Promise<string[]> =>
    (await call(region, 'ListKeyRotations', input)).Rotations.map(
      ({ KeyMaterialId }: { KeyMaterialId: string }) => KeyMaterialId,
    );
  const expected = await materials(HOME);
  assert.equal(expected.length, 6);
  for (const region of [OTHER, THIRD]) {
    assert.deepEqual(await materials(region), expected);
    await decrypts(region, await encrypt(HOME, KeyId));
  }
});

test('a primary key is deleted after its replicas', async () => {
  const KeyId = await replicated([OTHER]);
  const made = await encrypt(OTHER, KeyId);
  const scheduled = await call(HOME, 'ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 8 });
  assert.deepEqual(scheduled, {
    KeyId: arnIn(HOME, KeyId),
    KeyState: 'PendingReplicaDeletion',
    PendingWindowInDays: 8,
  });
  assert.equal((await describe(HOME, KeyId)).PendingDeletionWindowInDays, 8);
  assert.match(
    (await at(HOME).error('Encrypt', { KeyId, Plaintext: plain })).message,
    /is pending replica deletion\.$/,
  );
  const { pass, runJobs } = importing(() => kms);
  await pass(9);
  await runJobs();
  await decrypts(OTHER, made);

  await call(OTHER, 'ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
  const again = { KeyId, ReplicaRegion: OTHER };
  assert.equal((await at(HOME).error('ReplicateKey', again)).code, 'KMSInvalidStateException');
  await pass(8);
  await runJobs();
  assert.equal((await at(OTHER).error('DescribeKey', { KeyId })).code, 'NotFoundException');
  const primary = await describe(HOME, KeyId);
  assert.equal(primary.KeyState, 'PendingDeletion');
  assert.equal(primary.DeletionDate, kms.clock.time + 8 * 86_400_000);
  assert.deepEqual(primary.MultiRegionConfiguration.ReplicaKeys, []);

  // A key whose deletion was cancelled can be replicated into the same Region again.
  await call(HOME, 'CancelKeyDeletion', { KeyId });
  await call(HOME, 'EnableKey', { KeyId });
  await call(HOME, 'ReplicateKey', again);
  await decrypts(OTHER, made);
});

test('imported key material is imported into each related key, and new material into the primary first', async () => {
  const home = importing(() => at(HOME));
  const other = importing(() => at(OTHER));
  const first = randomBytes(32);
  const second = randomBytes(32);
  const { KeyId } = await home.emptyKey({ MultiRegion: true });
  assert.equal(
    (await at(HOME).error('ReplicateKey', { KeyId, ReplicaRegion: OTHER })).code,
    'KMSInvalidStateException',
  );
  await home.importInto(KeyId, first);
  await call(HOME, 'ReplicateKey', { KeyId, ReplicaRegion: OTHER });
  assert.equal((await describe(OTHER, KeyId)).KeyState, 'PendingImport');
  const wrong = await other.request(KeyId, second);
  assert.equal((await at(OTHER).error('ImportKeyMaterial', wrong)).code, 'IncorrectKeyMaterialException');
  await other.importInto(KeyId, first);
  const old = await encrypt(HOME, KeyId);
  await decrypts(OTHER, old);

  const early = await other.request(KeyId, second, { ...FOREVER, ...NEW });
  assert.equal((await at(OTHER).error('ImportKeyMaterial', early)).code, 'UnsupportedOperationException');
  const { KeyMaterialId } = await home.importInto(KeyId, second, { ...FOREVER, ...NEW });
  const stateIn = async (region: string): Promise<string> => {
    const input = { KeyId, IncludeKeyMaterial: 'ALL_KEY_MATERIAL' };
    const { Rotations } = await call(region, 'ListKeyRotations', input);
    return Rotations.at(-1).KeyMaterialState;
  };
  assert.equal(await stateIn(HOME), 'PENDING_MULTI_REGION_IMPORT_AND_ROTATION');
  assert.equal((await at(HOME).error('RotateKeyOnDemand', { KeyId })).code, 'KMSInvalidStateException');
  await other.importInto(KeyId, second, { ...FOREVER, KeyMaterialId });
  assert.equal(await stateIn(OTHER), 'PENDING_ROTATION');
  await call(HOME, 'RotateKeyOnDemand', { KeyId });
  assert.equal((await describe(OTHER, KeyId)).CurrentKeyMaterialId, KeyMaterialId);
  await decrypts(OTHER, await encrypt(HOME, KeyId));

  await call(OTHER, 'DeleteImportedKeyMaterial', { KeyId });
  assert.equal((await describe(OTHER, KeyId)).KeyState, 'PendingImport');
  await decrypts(HOME, old);
});

test('new material deleted before its rotation is removed from replicas too', async () => {
  const home = importing(() => at(HOME));
  const other = importing(() => at(OTHER));
  const first = randomBytes(32);
  const second = randomBytes(32);
  const { KeyId } = await home.emptyKey({ MultiRegion: true });
  await home.importInto(KeyId, first);
  await call(HOME, 'ReplicateKey', { KeyId, ReplicaRegion: OTHER });
  await other.importInto(KeyId, first);
  const { KeyMaterialId } = await home.importInto(KeyId, second, { ...FOREVER, ...NEW });
  await other.importInto(KeyId, second);
  await call(OTHER, 'DeleteImportedKeyMaterial', { KeyId, KeyMaterialId });
  await other.importInto(KeyId, second);
  await call(HOME, 'DeleteImportedKeyMaterial', { KeyId, KeyMaterialId });
  const input = { KeyId, IncludeKeyMaterial: 'ALL_KEY_MATERIAL' };
  assert.equal((await call(OTHER, 'ListKeyRotations', input)).Rotations.length, 1);
  const stored = await kms.rows.scan(materialTable, `111122223333/${OTHER}/${KeyId}/`, { limit: 10 });
  assert.equal(stored.length, 1);
  await decrypts(OTHER, await encrypt(HOME, KeyId));
});

test('cancelling the deletion of a replica keeps the timer of another with the same date', async () => {
  const { KeyId } = (await call(HOME, 'CreateKey', { MultiRegion: true })).KeyMetadata;
  for (const ReplicaRegion of [OTHER, THIRD]) await call(HOME, 'ReplicateKey', { KeyId, ReplicaRegion });
  for (const region of [OTHER, THIRD]) await call(region, 'ScheduleKeyDeletion', { KeyId });
  await call(OTHER, 'CancelKeyDeletion', { KeyId });
  const timers = await kms.rows.scan(jobTable, 'destroy-key/', { limit: 1000 });
  assert.deepEqual(
    timers.filter(({ value }) => value.id === KeyId).map(({ value }) => value.payload.region),
    [THIRD],
  );
});

test('the timer of rotation moves to the new primary key', async () => {
  const { KeyId } = (await call(HOME, 'CreateKey', { MultiRegion: true })).KeyMetadata;
  await call(HOME, 'ReplicateKey', { KeyId, ReplicaRegion: OTHER });
  await call(HOME, 'EnableKeyRotation', { KeyId });
  await call(HOME, 'UpdatePrimaryRegion', { KeyId, PrimaryRegion: OTHER });
  const timers = await kms.rows.scan(jobTable, 'rotate-key/', { limit: 1000 });
  assert.deepEqual(
    timers.filter(({ value }) => value.id === KeyId).map(({ value }) => value.payload.region),
    [OTHER],
  );
});
