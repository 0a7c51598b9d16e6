import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import { materialTable } from '../../src/kms/material/rows.ts';
import { keyTable } from '../../src/kms/model/key.ts';
import { lineageTable } from '../../src/kms/model/lineage.ts';
import { kmsJobs } from '../../src/kms/start.ts';
import { entriesOf } from '../../src/platform/database/charges.ts';
import { jobTable } from '../../src/platform/jobs/job-record.ts';
import { JobRunner } from '../../src/platform/jobs/job-runner.ts';
import { ACCOUNT, type CallOptions, OTHER_ACCOUNT, startKms, type TestKms } from '../support/kms.ts';
import { waitFor } from '../support/polling.ts';
import { readFiles } from '../system/chaos/files.ts';

let kms: TestKms;
const plain = Buffer.from('plain');

before(async () => {
  kms = await startKms();
});
after(() => kms.stop());

const newKey = async (input: object = {}) => (await kms.call('CreateKey', input)).KeyMetadata;
const describe = async (KeyId: string) => (await kms.call('DescribeKey', { KeyId })).KeyMetadata;
const code = async (operation: string, input: object, options: CallOptions = {}) =>
  (await kms.error(operation, input, options)).code;

test('a new key has exactly the fields that AWS gives one', async () => {
  const key = await newKey({ Description: 'mine', Tags: [{ TagKey: 'a', TagValue: 'b' }] });
  assert.deepEqual(await describe(key.KeyId), key);
  assert.match(key.KeyId, /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/);
  const { KeyId, CurrentKeyMaterialId, ...rest } = key;
  assert.match(CurrentKeyMaterialId, /^[0-9a-f]{64}$/);
  assert.deepEqual(rest, {
    AWSAccountId: ACCOUNT,
    Arn: `arn:aws:kms:eu-central-1:${ACCOUNT}:key/${KeyId}`,
    CreationDate: kms.clock.time,
    Enabled: true,
    Description: 'mine',
    KeyUsage: 'ENCRYPT_DECRYPT',
    KeyState: 'Enabled',
    Origin: 'AWS_KMS',
    KeyManager: 'CUSTOMER',
    CustomerMasterKeySpec: 'SYMMETRIC_DEFAULT',
    KeySpec: 'SYMMETRIC_DEFAULT',
    EncryptionAlgorithms: ['SYMMETRIC_DEFAULT'],
    MultiRegion: false,
  });
});

test('a new multi-Region key is its own primary', async () => {
  const key = await newKey({ MultiRegion: true });
  assert.match(key.KeyId, /^mrk-[0-9a-f]{32}$/);
  assert.deepEqual(key.MultiRegionConfiguration, {
    MultiRegionKeyType: 'PRIMARY',
    PrimaryKey: { Arn: key.Arn, Region: 'eu-central-1' },
    ReplicaKeys: [],
  });
  const { CiphertextBlob } = await kms.call('Encrypt', { KeyId: key.KeyId, Plaintext: plain });
  assert.deepEqual(Buffer.from((await kms.call('Decrypt', { CiphertextBlob })).Plaintext), plain);
});

test("unsupported and invalid kinds of key are refused with AWS's errors", async () => {
  const cases: readonly [object, string][] = [
    [{ KeySpec: 'RSA_2048' }, 'ValidationException'],
    [{ KeySpec: 'SM2', KeyUsage: 'SIGN_VERIFY' }, 'UnsupportedOperationException'],
    [{ KeySpec: 'RSA_2048', KeyUsage: 'GENERATE_VERIFY_MAC' }, 'ValidationException'],
    [{ KeyUsage: 'SIGN_VERIFY' }, 'ValidationException'],
    [{ KeySpec: 'SYMMETRIC_DEFAULT', CustomerMasterKeySpec: 'SYMMETRIC_DEFAULT' }, 'ValidationException'],
    [{ Origin: 'AWS_CLOUDHSM' }, 'ValidationException'],
    [{ Origin: 'AWS_CLOUDHSM', CustomKeyStoreId: 'cks-1' }, 'CustomKeyStoreNotFoundException'],
    [{ CustomKeyStoreId: 'cks-1' }, 'ValidationException'],
    [{ XksKeyId: 'x' }, 'ValidationException'],
  ];
  for (const [input, expected] of cases)
    assert.equal(await code('CreateKey', input), expected, JSON.stringify(input));
});

test("keys are found by id and ARN, and missing keys give AWS's messages", async () => {
  const { KeyId, Arn } = await newKey();
  assert.equal((await describe(Arn)).KeyId, KeyId);
  const absent = '12345678-1234-1234-1234-123456789012';
  const cases: readonly [string, string, string][] = [
    [absent, 'NotFoundException', `Key '${Arn.replace(KeyId, absent)}' does not exist`],
    [Arn.replace(KeyId, absent), 'NotFoundException', `Key '${Arn.replace(KeyId, absent)}' does not exist`],
    ['nonsense', 'NotFoundException', "Invalid keyId 'nonsense'"],
    [Arn.replace('eu-central-1', 'us-east-1'), 'NotFoundException', 'Invalid arn us-east-1'],
    ['alias/none', 'NotFoundException', `Alias arn:aws:kms:eu-central-1:${ACCOUNT}:alias/none is not found.`],
    ['arn:aws:s3:::bucket', 'NotFoundException', 'Invalid arn arn:aws:s3:::bucket'],
  ];
  for (const [name, expected, message] of cases) {
    const error = await kms.error('DescribeKey', { KeyId: name });
    assert.equal(error.code, expected);
    assert.equal(error.wireMessage, message);
  }
  await kms.call('CreateAlias', { AliasName: 'alias/named', TargetKeyId: KeyId });
  assert.equal(await code('DisableKey', { KeyId: 'alias/named' }), 'InvalidArnException');
});

test('a disabled key is refused for use, and works again when enabled', async () => {
  const { KeyId, Arn } = await newKey();
  const { CiphertextBlob } = await kms.call('Encrypt', { KeyId, Plaintext: plain });
  await kms.call('DisableKey', { KeyId });
  await kms.call('DisableKey', { KeyId });
  assert.equal((await describe(KeyId)).KeyState, 'Disabled');
  assert.equal((await describe(KeyId)).Enabled, false);
  for (const [operation, input] of [
    ['Encrypt', { KeyId, Plaintext: plain }],
    ['Decrypt', { CiphertextBlob }],
    ['GenerateDataKey', { KeyId, KeySpec: 'AES_256' }],
    ['ReEncrypt', { CiphertextBlob, DestinationKeyId: KeyId }],
    ['RotateKeyOnDemand', { KeyId }],
    ['EnableKeyRotation', { KeyId }],
  ] as const) {
    const error = await kms.error(operation, input);
    assert.equal(error.code, 'DisabledException', operation);
    assert.equal(error.wireMessage, `${Arn} is disabled.`);
  }
  await kms.call('UpdateKeyDescription', { KeyId, Description: 'still mine' });
  await kms.call('EnableKey', { KeyId });
  await kms.call('EnableKey', { KeyId });
  assert.deepEqual(Buffer.from((await kms.call('Decrypt', { CiphertextBlob })).Plaintext), plain);
  assert.equal((await describe(KeyId)).Description, 'still mine');
});

test('a key pending deletion cannot be changed or used, and is disabled after cancellation', async () => {
  const { KeyId, Arn } = await newKey();
  const answer = await kms.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
  assert.deepEqual(answer, {
    KeyId: Arn,
    DeletionDate: kms.clock.time + 7 * DAY_MS,
    KeyState: 'PendingDeletion',
    PendingWindowInDays: 7,
  });
  for (const [operation, input] of [
    ['Encrypt', { KeyId, Plaintext: plain }],
    ['EnableKey', { KeyId }],
    ['DisableKey', { KeyId }],
    ['ScheduleKeyDeletion', { KeyId }],
    ['TagResource', { KeyId, Tags: [{ TagKey: 'a', TagValue: '' }] }],
    ['UntagResource', { KeyId, TagKeys: ['a'] }],
    ['UpdateKeyDescription', { KeyId, Description: '' }],
    ['CreateAlias', { AliasName: 'alias/late', TargetKeyId: KeyId }],
  ] as const) {
    const error = await kms.error(operation, input);
    assert.equal(error.code, 'KMSInvalidStateException', operation);
    assert.equal(error.wireMessage, `${Arn} is pending deletion.`);
  }
  await kms.call('PutKeyPolicy', { KeyId, Policy: (await kms.call('GetKeyPolicy', { KeyId })).Policy });
  assert.deepEqual(await kms.call('CancelKeyDeletion', { KeyId }), { KeyId: Arn });
  const back = await describe(KeyId);
  assert.equal(back.KeyState, 'Disabled');
  assert.equal(back.DeletionDate, undefined);
  assert.equal(await code('CancelKeyDeletion', { KeyId }), 'KMSInvalidStateException');
  for (const PendingWindowInDays of [6, 31])
    assert.equal(await code('ScheduleKeyDeletion', { KeyId, PendingWindowInDays }), 'ValidationException');
});

test('after its deletion date, a key is not found and its token is erased, but its lineage is kept', async () => {
  const { KeyId, Arn, CurrentKeyMaterialId } = await newKey();
  await kms.call('CreateAlias', { AliasName: 'alias/doomed', TargetKeyId: KeyId });
  const { CiphertextBlob } = await kms.call('Encrypt', { KeyId, Plaintext: plain });
  const row = `${ACCOUNT}/eu-central-1/${KeyId}/${CurrentKeyMaterialId}`;
  const { token } = (await kms.rows.get(materialTable, row))?.value ?? { token: '' };
  assert.ok(token.length > 50);
  await kms.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
  kms.clock.time -= 1;
  await kms.passDays(7);
  await kms.runJobs();
  assert.equal((await describe(KeyId)).KeyState, 'PendingDeletion');
  kms.clock.time += 1;
  await kms.runJobs();
  assert.equal(await code('DescribeKey', { KeyId }), 'NotFoundException');
  assert.equal(await code('DescribeKey', { KeyId: 'alias/doomed' }), 'NotFoundException');
  assert.equal(await code('Decrypt', { CiphertextBlob }), 'AccessDeniedException');
  assert.equal(await kms.rows.get(materialTable, row), undefined);
  for (const [path, bytes] of readFiles(kms.folder))
    assert.ok(!bytes.includes(token), `the token is still in ${path}`);
  const lineage = await kms.rows.scan(lineageTable, row, { limit: 10 });
  assert.deepEqual(
    lineage.map(({ value }) => value.event),
    ['made', 'destroyed'],
  );
  const event = (await kms.events()).findLast(({ envelope }) => envelope.name === 'DeleteKey');
  assert.equal(event?.envelope.type, 'AwsServiceEvent');
  assert.deepEqual(event?.envelope.resources, [Arn]);
});

test('an erasure that waits for a snapshot does not delay the deletion of further keys', async (t) => {
  const snapshot = Promise.withResolvers<void>();
  const ids = await Array.fromAsync({ length: 6 }, async () => (await newKey()).KeyId);
  for (const KeyId of ids) await kms.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
  await kms.passDays(7);
  const handlers = kmsJobs({ ...kms.kms, erase: () => snapshot.promise });
  const { rows, clock } = kms;
  const runner = new JobRunner({
    rows,
    clock,
    handlers,
    guard: kms.guard(),
    log: () => undefined,
    owner: 'test',
  });
  t.after(async () => {
    snapshot.resolve();
    await runner.stop();
  });
  for (const KeyId of ids)
    await waitFor('the deletion', async () => {
      await runner.poll();
      return (await rows.count(keyTable, `${ACCOUNT}/eu-central-1/${KeyId}`)) === 0 || undefined;
    });
});

const timersOf = async (kind: string, keyId: string) =>
  (await kms.rows.scan(jobTable, `${kind}/`, { limit: 1000 })).filter(({ value }) => value.id === keyId);

test('an account pays for one timer of rotation, until it disables the rotation or the key is destroyed', async () => {
  const { KeyId } = await newKey();
  for (const RotationPeriodInDays of [100, 200, 200])
    await kms.call('EnableKeyRotation', { KeyId, RotationPeriodInDays });
  const refunds = (await timersOf('rotate-key', KeyId)).flatMap((timer) => entriesOf(jobTable.delete(timer)));
  assert.deepEqual(
    refunds.map(({ account }) => account),
    [ACCOUNT],
  );
  await kms.call('DisableKeyRotation', { KeyId });
  assert.deepEqual(await timersOf('rotate-key', KeyId), []);
  await kms.call('EnableKeyRotation', { KeyId });
  await kms.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
  await kms.passDays(8);
  await kms.runJobs();
  assert.deepEqual(await timersOf('rotate-key', KeyId), []);
});

test('a cancelled deletion destroys nothing when its date comes', async () => {
  const { KeyId } = await newKey();
  await kms.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
  const [timer = assert.fail()] = await timersOf('destroy-key', KeyId);
  await kms.call('CancelKeyDeletion', { KeyId });
  assert.deepEqual(await timersOf('destroy-key', KeyId), []);
  // The job checks the row itself, so even a timer that has remained does no harm.
  await kms.rows.commit(jobTable.insert(timer.id, timer.value));
  await kms.passDays(5);
  await kms.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 30 });
  await kms.passDays(5);
  await kms.runJobs();
  assert.equal((await describe(KeyId)).KeyState, 'PendingDeletion');
});

test('after a clock jump, nothing is destroyed until an operator acknowledges the time', async () => {
  const { KeyId } = await newKey();
  await kms.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
  kms.clock.time += 8 * DAY_MS;
  const runner = await kms.runJobs();
  assert.equal(runner.status().clock, 'held');
  assert.equal((await describe(KeyId)).KeyState, 'PendingDeletion');
  await kms.guard().acknowledgeClock(kms.clock.time);
  await kms.runJobs();
  assert.equal(await code('DescribeKey', { KeyId }), 'NotFoundException');
});

test('keys are listed by account and Region, page by page', async () => {
  const region = 'ap-south-1';
  const made: string[] = [];
  for (let i = 0; i < 5; i++) made.push((await kms.call('CreateKey', {}, { region })).KeyMetadata.KeyId);
  await kms.call('CreateKey', {}, { region, account: OTHER_ACCOUNT });
  const found: string[] = [];
  let Marker: string | undefined;
  do {
    const page = await kms.call('ListKeys', { Limit: 2, Marker }, { region });
    assert.equal(page.Truncated, page.NextMarker !== undefined);
    found.push(...page.Keys.map(({ KeyId }: { KeyId: string }) => KeyId));
    Marker = page.NextMarker;
  } while (Marker !== undefined);
  assert.deepEqual(found, made.toSorted());
  const shared = { ResourceOwners: ['OTHER_ACCOUNTS_VIA_RAM'] };
  assert.deepEqual((await kms.call('ListKeys', shared, { region })).Keys, []);
  const marker = (await kms.call('ListKeys', { Limit: 2 }, { region })).NextMarker;
  const [listing] = JSON.parse(Buffer.from(marker, 'base64url').toString());
  const after = (last: string) => Buffer.from(JSON.stringify([listing, last])).toString('base64url');
  await kms.call('ListKeys', { Marker: after('a') }, { region });
  for (const bad of ['nonsense', after('\ud800'), after('\0')])
    assert.equal(await code('ListKeys', { Marker: bad }, { region }), 'InvalidMarkerException');
  for (const elsewhere of [{ region: 'ap-south-2' }, { region, account: OTHER_ACCOUNT }])
    assert.equal(await code('ListKeys', { Marker: marker }, elsewhere), 'InvalidMarkerException');
});

test('an AWS managed key is created once, on first use, and belongs to its service', async () => {
  const region = 'sa-east-1';
  const s3 = { region, invokedBy: 's3.amazonaws.com' };
  const before = await kms.call('ListAliases', {}, { region });
  assert.deepEqual(
    before.Aliases.map(({ AliasName, TargetKeyId }: Record<string, string>) => [AliasName, TargetKeyId]),
    'dynamodb ebs elasticfilesystem es glue kinesisvideo rds redshift s3 ssm xray'
      .split(' ')
      .map((service) => [`alias/aws/${service}`, undefined]),
  );
  const use = { KeyId: 'alias/aws/s3', KeySpec: 'AES_256' };
  const direct = { ...use, KeyId: 'alias/aws/sns' };
  const elsewhere = { region: 'ap-east-1' };
  assert.equal((await kms.error('GenerateDataKey', direct, elsewhere)).code, 'AccessDeniedException');
  const unknown = { KeyId: 'alias/aws/cloudtrail' };
  assert.equal((await kms.error('DescribeKey', unknown, { region })).code, 'NotFoundException');
  const made = await Promise.all([1, 2, 3].map(() => kms.call('GenerateDataKey', use, s3)));
  assert.equal(new Set(made.map(({ KeyId }) => KeyId)).size, 1);
  const key = (await kms.call('DescribeKey', { KeyId: 'alias/aws/s3' }, { region })).KeyMetadata;
  assert.equal(key.KeyManager, 'AWS');
  assert.equal(
    (await kms.call('GetKeyRotationStatus', { KeyId: key.KeyId }, { region })).KeyRotationEnabled,
    true,
  );
  const { KeyId } = key;
  for (const [operation, input] of [
    ['Encrypt', { KeyId, Plaintext: plain }],
    ['DisableKey', { KeyId }],
    ['ScheduleKeyDeletion', { KeyId }],
    ['PutKeyPolicy', { KeyId, Policy: '{}' }],
    ['TagResource', { KeyId, Tags: [] }],
    ['CreateAlias', { AliasName: 'alias/mine', TargetKeyId: KeyId }],
    ['RotateKeyOnDemand', { KeyId }],
    ['DisableKeyRotation', { KeyId }],
  ] as const)
    assert.equal((await kms.error(operation, input, { region })).code, 'AccessDeniedException', operation);
  const [first] = made;
  await kms.call('Decrypt', { CiphertextBlob: first.CiphertextBlob }, s3);
  assert.equal(
    (await kms.error('Decrypt', { CiphertextBlob: first.CiphertextBlob }, { region })).code,
    'AccessDeniedException',
  );
  const { Keys } = await kms.call('ListKeys', {}, { region });
  assert.deepEqual(
    Keys.map((entry: { KeyId: string }) => entry.KeyId),
    [KeyId],
  );
});
