/** Under custodians, a tenant and a thief with the same access keys both try to take the account. */

import assert from 'node:assert/strict';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { decryptWithIdentities } from '../../src/base/crypto/age.ts';
import { loadProfile } from '../../src/cli/client/api-profile.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { type S3Options, s3Caller } from '../s3/s3-raw.ts';
import { anyCaller, credentialsIn, policyOf, succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { approvedRequest, establishCustodians, runApproved } from '../support/custodians.ts';
import { freeAddress } from '../support/free-address.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { startServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

await fileNeedsOneServer('rotates the seal');
const server = await startServer({ args: ['--listen', await freeAddress()] });
const folder = await temporaryFolder();
after(() => Promise.all([server.stop(), folder.remove()]));
const { data } = server;
const call = anyCaller(server);
await establishCustodians(data);

async function newTenant(Name: string, AccountId: string) {
  const HOME = join(folder.path, Name);
  await mkdir(HOME);
  const env = {
    HOME,
    XDG_STATE_HOME: HOME,
    AWS_CONFIG_FILE: join(HOME, 'config'),
    AWS_SHARED_CREDENTIALS_FILE: join(HOME, 'credentials'),
  };
  const Recipient = (await lockholm(['login', '--new-key'], { env })).stdout.trim();
  const made = await runApproved<{ EncryptedCredentials: string }>(data, 'CreateAccount', {
    AccountId,
    Name,
    Recipient,
  });
  const { Code } = await callOperator(data, 'GetJoinCode', { AccountId });
  await lockholm(['login', '-', '--code', Code], { env, input: made.EncryptedCredentials });
  return {
    AccountId,
    Recipient,
    as: (profile: string): Promise<S3Options> =>
      loadProfile({ data: HOME, profile }, env).then(({ credentials }) => ({ credentials })),
    async run(expectedCode: number, ...args: readonly string[]): Promise<string> {
      const { code, stdout, stderr } = await lockholm([...args, '--profile', Name], { env, cwd: HOME });
      assert.equal(code, expectedCode, stdout + stderr);
      return stdout + stderr;
    },
  };
}

const shop = await newTenant('shop', '111122223333');
const partner = await newTenant('partner', '444455556666');
const fence = await newTenant('fence', '999988887777');
const stolen = await shop.as('shop-root');
const stolenDaily = await shop.as('shop');
const works = async (as: S3Options) => (await call('kms:ListKeys', {}, as)).status === 200;
const thiefsIdentity = await generateX25519Identity();
const SECURE = ['account', 'secure', '--yes'];
const { KeyId } = JSON.parse(succeeded(await call('kms:CreateKey', {}, stolen))).KeyMetadata;

test('an approved rotation reports the theft, and the tenant’s check says what to do', async () => {
  assert.match(await shop.run(1, ...SECURE), /reported no theft/);
  const input = JSON.stringify(await approvedRequest(data, 'RotateSeal', { Stolen: true }));
  const { code, stdout, stderr } = await lockholm(['custodians', 'run', '-', '--data', data], { input });
  assert.match(stdout, /The theft is recorded.*is ACTIVE.*lockholm account secure/s, stderr);
  assert.equal(code, 3);
  await callOperator(data, 'CreateCheckpoint', {});
  assert.match(await shop.run(0, 'audit', 'verify'), /RotateSeal.*Approved by.*lockholm account secure/s);
});

test('the thief can neither open a new key nor have it encrypted to another recipient', async () => {
  const added = { credentials: credentialsIn(succeeded(await call('iam:CreateAccessKey', {}, stolen))) };
  const { EncryptedSecret } = JSON.parse(succeeded(await call('lockholm:CreateRecoveryKey', {}, stolen)));
  assert.equal(await decryptWithIdentities(thiefsIdentity, EncryptedSecret), undefined);
  for (const as of [stolen, added])
    assert.match((await call('lockholm:SecureAccount', {}, as)).text, /StolenCredentialException/);

  const Recipient = await identityToRecipient(thiefsIdentity);
  succeeded(await call('lockholm:PutRootRecipient', { Recipient }, stolen));
  assert.match((await call('lockholm:CreateRecoveryKey', {}, stolen)).text, /no recipient that custodians/);
  await assert.rejects(
    runApproved(data, 'CreateAccessKey', { AccountId: shop.AccountId }),
    /attacker may have set/,
  );
  assert.match(await shop.run(1, ...SECURE), /set it again with lockholm account recipient/);
  await shop.run(0, 'account', 'recipient', shop.Recipient);
});

const trusting = (account: string) =>
  policyOf({ Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: `arn:aws:iam::${account}:root` } });
const PolicyArn = 'arn:aws:iam::aws:policy/AdministratorAccess';
const credentialsFrom = async (action: string, input: object, as: S3Options): Promise<S3Options> => ({
  credentials: credentialsIn(succeeded(await call(action, input, as))),
});

/** Lets the thief's own account administer another, and returns a function that opens a session there. */
async function addBackDoor(account: string, as: S3Options) {
  const RoleName = 'door';
  succeeded(
    await call('iam:CreateRole', { RoleName, AssumeRolePolicyDocument: trusting(fence.AccountId) }, as),
  );
  succeeded(await call('iam:AttachRolePolicy', { RoleName, PolicyArn }, as));
  const input = { RoleArn: `arn:aws:iam::${account}:role/door`, RoleSessionName: 'thief' };
  return async () => {
    // A session's time has whole seconds, so one of the second in which sessions were ended is ended too.
    await delay(1000);
    return credentialsFrom('sts:AssumeRole', input, await fence.as('fence'));
  };
}

test('an access key counts as the thief’s although the recovery key of another account led to it', async () => {
  await fence.run(0, ...SECURE);
  const enter = await addBackDoor(shop.AccountId, stolen);
  succeeded(await call('iam:CreateUser', { UserName: 'spy' }, stolen));
  const { credentials } = await credentialsFrom('iam:CreateAccessKey', { UserName: 'spy' }, await enter());
  succeeded(await call('iam:DetachRolePolicy', { RoleName: 'door', PolicyArn }, stolen));
  succeeded(await call('iam:DeleteRole', { RoleName: 'door' }, stolen));
  assert.match(await shop.run(0, 'custody', 'report'), new RegExp(`${credentials?.accessKeyId}: The thief`));
});

test('one command replaces the keys of both profiles, and rotates the KMS keys', async () => {
  const Principal = { AWS: `arn:aws:iam::${partner.AccountId}:root` };
  const AssumeRolePolicyDocument = policyOf({ Effect: 'Allow', Action: 'sts:AssumeRole', Principal });
  succeeded(await call('iam:CreateRole', { RoleName: 'partner', AssumeRolePolicyDocument }, stolen));

  const grant = { KeyId, Name: 'named', GranteePrincipal: Principal.AWS, Operations: ['Decrypt'] };
  const { GrantId } = JSON.parse(succeeded(await call('kms:CreateGrant', grant, stolen)));
  succeeded(await call('kms:RevokeGrant', { KeyId, GrantId }, stolen));
  const s3 = s3Caller(server);
  succeeded(await s3('PUT', '/files', stolen));

  let review = '';
  const beforeBody = async () => (review = await shop.run(3, ...SECURE));
  const waiting = await s3('PUT', '/files/late', { ...stolen, body: 'begun in time', beforeBody });
  assert.equal(waiting.status, 403);
  assert.match(review, /KMS keys rotated: 1.*not secured yet.*role\/partner/s);
  assert.doesNotMatch(review, /revoke-grant/);
  const all = [stolen, stolenDaily, await shop.as('shop-root'), await shop.as('shop')];
  assert.deepEqual(await Promise.all(all.map(works)), [false, false, true, true]);
  const { Rotations } = JSON.parse(succeeded(await call('kms:ListKeyRotations', { KeyId }, all[3])));
  assert.equal(Rotations.length, 1);
});

test('a right is kept only with its code, and only once the account that it admits is secured', async () => {
  const code = /--keep-permissions (\w+)/.exec(await shop.run(3, ...SECURE))?.[1] ?? assert.fail();
  assert.match(
    await shop.run(3, ...SECURE, '--keep-permissions', code),
    /only after the owner of account 4444/,
  );

  // The partner's stolen keys end, but a role still admits the thief.
  const enter = await addBackDoor(partner.AccountId, await partner.as('partner-root'));
  await partner.run(3, ...SECURE);
  assert.match(
    await shop.run(3, ...SECURE, '--keep-permissions', code),
    /only after the owner of account 4444/,
  );
  const hide = { RoleName: 'door', PolicyDocument: trusting(partner.AccountId) };
  const refusal = await call('iam:UpdateAssumeRolePolicy', hide, await enter());
  assert.match(refusal.text, /only from its new access keys/);
  succeeded(await call('iam:UpdateAssumeRolePolicy', hide, await partner.as('partner')));
  assert.match(await partner.run(0, ...SECURE), /is secured/);

  await shop.run(3, ...SECURE, '--keep-permissions', '0'.repeat(32));
  assert.match(await shop.run(0, ...SECURE, '--keep-permissions', code), /is secured/);
  assert.match((await shop.run(0, 'custody', 'report')).replace(/\s+/g, ' '), /Nothing remains to be done/);
});
