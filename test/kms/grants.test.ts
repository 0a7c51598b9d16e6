import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { rootArn } from '../../src/base/ids.ts';
import { PolicyAuthorizer } from '../../src/platform/auth/policy-authorizer.ts';
import { untypedTable } from '../../src/platform/database/table.ts';
import { newCall } from '../support/calls.ts';
import { ACCOUNT, OTHER_ACCOUNT, startKms, type TestKms } from '../support/kms.ts';

let kms: TestKms;
before(async () => {
  kms = await startKms();
});
after(() => kms.stop());

const guest = { account: OTHER_ACCOUNT };
const GranteePrincipal = rootArn(OTHER_ACCOUNT);
const newKey = async (input: object = {}): Promise<string> =>
  (await kms.call('CreateKey', input)).KeyMetadata.Arn;
const code = async (operation: string, input: object, options = {}) =>
  (await kms.error(operation, input, options)).code;
const grant = (KeyId: string, more: object, options = {}) =>
  kms.call('CreateGrant', { KeyId, GranteePrincipal, Operations: ['Encrypt', 'Decrypt'], ...more }, options);
const encrypt = (KeyId: string, EncryptionContext?: object) => ({
  KeyId,
  Plaintext: Buffer.from('x'),
  EncryptionContext,
});

test('a grant is valid from its creation until it is revoked', async () => {
  const key = await newKey();
  assert.equal(await code('Encrypt', encrypt(key), guest), 'AccessDeniedException');
  const { GrantId } = await grant(key, {});
  const { CiphertextBlob } = await kms.call('Encrypt', encrypt(key), guest);
  await kms.call('Decrypt', { CiphertextBlob }, guest);
  assert.equal(
    await code('GenerateDataKey', { KeyId: key, KeySpec: 'AES_256' }, guest),
    'AccessDeniedException',
  );
  await kms.call('RevokeGrant', { KeyId: key, GrantId });
  assert.equal(await code('Decrypt', { CiphertextBlob }, guest), 'AccessDeniedException');
  assert.deepEqual((await kms.call('ListGrants', { KeyId: key })).Grants, []);
});

test('another account can encapsulate and decapsulate with a grant', async () => {
  const KeyId = await newKey({ KeySpec: 'ML_KEM_512', KeyUsage: 'ENCAPSULATE_DECAPSULATE' });
  const request = { KeyId, EncapsulationAlgorithm: 'ML_KEM' };
  assert.equal(await code('Encapsulate', request, guest), 'AccessDeniedException');
  await grant(KeyId, { Operations: ['Encapsulate', 'Decapsulate'] });
  const { SharedSecret, SharedSecretCiphertextBlob } = await kms.call('Encapsulate', request, guest);
  const opened = await kms.call('Decapsulate', { ...request, SharedSecretCiphertextBlob }, guest);
  assert.deepEqual(opened.SharedSecret, SharedSecret);
});

test('encryption context constraints limit the operations that take a context', async () => {
  const key = await newKey();
  const Constraints = { EncryptionContextSubset: { tenant: 'one' } };
  await grant(key, { Operations: ['Encrypt', 'DescribeKey'], Constraints });
  await kms.call('Encrypt', encrypt(key, { tenant: 'one', more: 'x' }), guest);
  await kms.call('DescribeKey', { KeyId: key }, guest);
  for (const context of [undefined, { tenant: 'two' }, { Tenant: 'one' }])
    assert.equal(await code('Encrypt', encrypt(key, context), guest), 'AccessDeniedException');
  const exact = await newKey();
  await grant(exact, { Constraints: { EncryptionContextEquals: { tenant: 'one' } } });
  await kms.call('Encrypt', encrypt(exact, { tenant: 'one' }), guest);
  assert.equal(
    await code('Encrypt', encrypt(exact, { tenant: 'one', more: 'x' }), guest),
    'AccessDeniedException',
  );
});

test('a grantee cannot create a grant broader than its own', async () => {
  const key = await newKey();
  const Constraints = { EncryptionContextSubset: { tenant: 'one' } };
  await grant(key, { Operations: ['Encrypt', 'CreateGrant'], Constraints });
  const child = { KeyId: key, GranteePrincipal, Operations: ['Encrypt'] };
  const wider = [
    child,
    { ...child, Constraints, Operations: ['Encrypt', 'Decrypt'] },
    { ...child, Constraints: { EncryptionContextSubset: { tenant: 'two' } } },
    { ...child, Constraints: { EncryptionContextEquals: { other: 'one' } } },
  ];
  for (const each of wider) assert.equal(await code('CreateGrant', each, guest), 'AccessDeniedException');
  await kms.call('CreateGrant', { ...child, Constraints }, guest);
  const stricter = { EncryptionContextEquals: { tenant: 'one', more: 'x' } };
  await kms.call('CreateGrant', { ...child, Constraints: stricter }, guest);
});

test('a named grant is created once, and each call returns a token that can retire it', async () => {
  const key = await newKey();
  const one = await grant(key, { Name: 'backup', RetiringPrincipal: GranteePrincipal });
  const again = await grant(key, { Name: 'backup', RetiringPrincipal: GranteePrincipal });
  assert.equal(again.GrantId, one.GrantId);
  assert.notEqual(again.GrantToken, one.GrantToken);
  const other = await grant(key, { Name: 'backup' });
  assert.notEqual(other.GrantId, one.GrantId);
  assert.equal((await kms.call('ListGrants', { KeyId: key })).Grants.length, 2);
  const retirable = async () =>
    (await kms.call('ListRetirableGrants', { RetiringPrincipal: GranteePrincipal }, guest)).Grants;
  assert.deepEqual(
    (await retirable()).map(({ GrantId }: { GrantId: string }) => GrantId),
    [one.GrantId],
  );
  assert.equal(
    await code('ListRetirableGrants', { RetiringPrincipal: GranteePrincipal }),
    'AccessDeniedException',
  );
  assert.equal(await code('RetireGrant', { GrantToken: other.GrantToken }, guest), 'AccessDeniedException');
  await kms.call('RetireGrant', { GrantToken: again.GrantToken }, guest);
  assert.deepEqual(await retirable(), []);
  await kms.call('RetireGrant', { KeyId: key, GrantId: other.GrantId });
  assert.equal(await code('RetireGrant', { GrantToken: 'x' }), 'InvalidGrantTokenException');
  assert.equal(await code('Encrypt', encrypt(key), guest), 'AccessDeniedException');
});

test('a grant must be compatible with its key', async () => {
  const key = await newKey();
  const mac = await newKey({ KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' });
  const create = (KeyId: string, more: object) => ({
    KeyId,
    GranteePrincipal,
    Operations: ['DescribeKey'],
    ...more,
  });
  const refused: readonly [object, string][] = [
    [create(key, { Operations: ['Sign'] }), 'ValidationException'],
    [create(key, { Operations: ['CreateGrant'] }), 'ValidationException'],
    [create(mac, { Operations: ['Encrypt'] }), 'ValidationException'],
    [create(mac, { Constraints: { EncryptionContextSubset: { a: 'b' } } }), 'ValidationException'],
    [create(key, { GranteeServicePrincipal: 'backup.amazonaws.com' }), 'ValidationException'],
    [create(key, { GranteePrincipal: `arn:aws:iam::${ACCOUNT}:user/none` }), 'InvalidArnException'],
    [create(key, { DryRun: true }), 'DryRunOperationException'],
  ];
  for (const [input, expected] of refused) assert.equal(await code('CreateGrant', input), expected);
  await grant(mac, { Operations: ['GenerateMac'] });
  await kms.call(
    'GenerateMac',
    { KeyId: mac, Message: Buffer.from('x'), MacAlgorithm: 'HMAC_SHA_256' },
    guest,
  );
});

test('service grants are stored and listed, and policies can detect a service acting for a user', async () => {
  const key = await newKey();
  const service = {
    GranteePrincipal: undefined,
    GranteeServicePrincipal: 'backup.amazonaws.com',
    RetiringServicePrincipal: 'backup.amazonaws.com',
    Constraints: { SourceArn: `arn:aws:backup:eu-central-1:${ACCOUNT}:vault` },
  };
  const { GrantId } = await grant(key, service);
  await grant(key, {});
  const { Grants } = await kms.call('ListGrants', {
    KeyId: key,
    GranteeServicePrincipal: 'backup.amazonaws.com',
  });
  assert.equal(Grants.length, 1);
  assert.equal(Grants[0].GrantId, GrantId);
  assert.equal(Grants[0].GranteeServicePrincipal, 'backup.amazonaws.com');
  const Statement = [
    { Effect: 'Allow', Principal: { AWS: rootArn(ACCOUNT) }, Action: 'kms:*', Resource: '*' },
    {
      Effect: 'Deny',
      Principal: '*',
      Action: 'kms:CreateGrant',
      Resource: '*',
      Condition: { Bool: { 'kms:GrantIsForAWSResource': 'false' } },
    },
  ];
  await kms.call('PutKeyPolicy', {
    KeyId: key,
    Policy: JSON.stringify({ Version: '2012-10-17', Statement }),
  });
  await assert.rejects(grant(key, {}), { code: 'AccessDeniedException' });
  await grant(key, {}, { invokedBy: 's3.amazonaws.com' });
});

test('a service uses its grant for the resource that the grant names, and nothing else', async () => {
  const key = await newKey();
  const SourceArn = `arn:aws:backup:eu-central-1:${ACCOUNT}:vault`;
  const principalId = 'backup.amazonaws.com';
  const as = (sourceArn: string) =>
    ({
      caller: { type: 'AWSService', account: ACCOUNT, arn: principalId, principalId, sourceArn },
    }) as const;
  const service = { GranteePrincipal: undefined, GranteeServicePrincipal: principalId };
  assert.equal(await code('Encrypt', encrypt(key), as(SourceArn)), 'AccessDeniedException');
  await grant(key, { ...service, RetiringServicePrincipal: principalId, Constraints: { SourceArn } });
  await kms.call('Encrypt', encrypt(key), as(SourceArn));
  assert.equal(await code('Encrypt', encrypt(key), as(`${SourceArn}-2`)), 'AccessDeniedException');
  assert.equal(await code('DisableKey', { KeyId: key }, as(SourceArn)), 'AccessDeniedException');
  // A principal's grant with the constraint holds only in calls of such a service.
  await grant(key, { Constraints: { SourceArn } });
  assert.equal(await code('Encrypt', encrypt(key), guest), 'AccessDeniedException');
});

test('grants are listed in pages, and deleted with their key', async () => {
  const key = await newKey();
  const made = await Promise.all(
    Array.from({ length: 5 }, () => grant(key, { RetiringPrincipal: rootArn(ACCOUNT) })),
  );
  const first = await kms.call('ListGrants', { KeyId: key, Limit: 3 });
  const second = await kms.call('ListGrants', { KeyId: key, Limit: 3, Marker: first.NextMarker });
  const listed = [...first.Grants, ...second.Grants].map(({ GrantId }) => GrantId);
  assert.deepEqual(listed, made.map(({ GrantId }) => GrantId).sort());
  assert.equal(second.Truncated, false);
  await kms.call('ScheduleKeyDeletion', { KeyId: key, PendingWindowInDays: 7 });
  kms.clock.time += 8 * 86_400_000;
  await kms.guard().acknowledgeClock(kms.clock.time);
  await kms.runJobs();
  const prefix = key.replace(/^.*:([0-9]{12}):key\//, '$1/eu-central-1/');
  for (const table of ['grant', 'grant-by-grantee'] as const)
    assert.equal(await kms.rows.count(untypedTable(table), prefix), 0);
  const retirable = await kms.call('ListRetirableGrants', { RetiringPrincipal: rootArn(ACCOUNT) });
  assert.deepEqual(retirable.Grants, []);
});

test("the key owner gets an event for each allowed cross-account call, without the caller's name", async () => {
  const key = await newKey();
  await grant(key, { Operations: ['Encrypt', 'CreateGrant'] });
  const { length } = await kms.events();
  await kms.call('Encrypt', encrypt(key), guest);
  await kms.call('CreateGrant', { KeyId: key, GranteePrincipal, Operations: ['Encrypt'] }, guest);
  assert.equal(await code('DisableKey', { KeyId: key }, guest), 'AccessDeniedException');
  const events = (await kms.events()).slice(length);
  assert.deepEqual(
    events.map(({ envelope }) => [envelope.name, envelope.account]),
    [
      ['Encrypt', OTHER_ACCOUNT],
      ['Encrypt', ACCOUNT],
      ['CreateGrant', OTHER_ACCOUNT],
      ['CreateGrant', ACCOUNT],
      ['DisableKey', OTHER_ACCOUNT],
    ],
  );
  const [own, copy] = events;
  assert.equal(own?.envelope.shared, own?.envelope.id);
  assert.equal(copy?.envelope.shared, own?.envelope.id);
  assert.deepEqual(copy?.envelope.uses, own?.envelope.uses);
  assert.equal(copy?.envelope.uses.length, 1);
  assert.deepEqual(copy?.body.userIdentity, {
    accountId: OTHER_ACCOUNT,
    principalId: OTHER_ACCOUNT,
    type: 'AWSAccount',
  });
  assert.deepEqual(copy?.body.decision, { statements: [{ kind: 'grant' }] });
});

test('a key policy and a trust policy with identical text are evaluated separately', () => {
  const arn = `arn:aws:iam::${ACCOUNT}:root`;
  const call = newCall({ account: ACCOUNT });
  const policy = JSON.stringify({ Statement: { Effect: 'Allow', Principal: { AWS: arn }, Action: '*' } });
  const target = { resource: '*', account: ACCOUNT, policy, policyIsRequired: true };
  const authorizer = new PolicyAuthorizer(kms.rows);
  const authorize = (action: string) => () => authorizer.authorize(call, { ...target, action });
  assert.doesNotThrow(authorize('sts:AssumeRole'));
  assert.throws(authorize('kms:Decrypt'), { code: 'AccessDeniedException' });
  assert.doesNotThrow(authorize('sts:AssumeRole'));
});

test('a child grant must keep the SourceArn of its parent', async () => {
  const key = await newKey();
  const SourceArn = `arn:aws:backup:eu-central-1:${ACCOUNT}:vault`;
  const principalId = 'backup.amazonaws.com';
  await grant(key, {
    GranteePrincipal: undefined,
    GranteeServicePrincipal: principalId,
    RetiringServicePrincipal: principalId,
    Operations: ['CreateGrant', 'Encrypt', 'Decrypt'],
    Constraints: { SourceArn },
  });
  const caller = {
    type: 'AWSService',
    account: ACCOUNT,
    arn: principalId,
    principalId,
    sourceArn: SourceArn,
  };
  for (const Constraints of [undefined, { SourceArn: `${SourceArn}-2` }])
    await assert.rejects(grant(key, { Constraints }, { caller }), { code: 'AccessDeniedException' });
  await grant(key, { Constraints: { SourceArn } }, { caller });
});
