/** `account suspend` against every way of using an account. The tests run in order on one server. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import aws4 from 'aws4';
import { FIRST_ACCOUNT as AccountId } from '../../src/base/ids.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { parseAddress } from '../../src/cli/hsm-client/selection.ts';
import { HsmConnection } from '../../src/keys/hsm/client/connection.ts';
import { OTHER, startVolumeSite } from '../ebs/direct/site.ts';
import type { S3Options } from '../s3/s3-raw.ts';
import { credentialsIn, element, policyOf, succeeded } from '../support/any-service.ts';
import { HsmUser, SUBNETS } from '../support/cloudhsm.ts';
import { lockholm } from '../support/command-line.ts';
import { approvedRequest, draft, establishCustodians, runApproved, runFile } from '../support/custodians.ts';
import { freeAddress } from '../support/free-address.ts';
import { isTlsRefusal, NbdClient } from '../support/nbd-client.ts';
import { startOidcIssuer } from '../support/oidc-issuer.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { waitFor, waitForSuccess } from '../support/polling.ts';
import { xksCaller } from '../support/xks.ts';
import { readCredentials } from '../system/clients/environment.ts';
import { newOwner } from './custodians/tenant.ts';

await fileNeedsOneServer('restores a data folder; node-changes.system.test.ts suspends an account on nodes');

const issuer = await startOidcIssuer();
const site = await startVolumeSite([
  `--xks-listen=${await freeAddress()}`,
  `--web-identity-issuers=${issuer.url}/honest`,
  '--anonymous-requests=100',
]);
const hsms = new HsmUser(site.server());
after(async () => {
  hsms.close();
  issuer.stop();
  await site[Symbol.asyncDispose]();
});
const { call, s3, kms, ec2, other } = site;
const data = site.path('data');
const SUSPENDED = /suspended by the server.{1,6}s operator/;
const ZONE = { AvailabilityZone: 'us-east-1a' };

const json = async (...args: Parameters<typeof call>) => JSON.parse(succeeded(await call(...args)));
async function command(...args: readonly string[]): Promise<string> {
  const home = site.path('');
  const { code, stdout, stderr } = await lockholm([...args, '--data', data], {
    cwd: home,
    env: { HOME: home },
  });
  assert.equal(code, 0, stderr);
  return stdout;
}
async function unsigned(path: string, init?: RequestInit) {
  const response = await fetch(site.server().endpoint + path, init);
  return { status: response.status, text: await response.text() };
}
function presigned(path: string, credentials = readCredentials(site.server().credentialsFile)): string {
  const request = { host: new URL(site.server().endpoint).host, path, service: 's3', signQuery: true };
  return aws4.sign(request, credentials).path ?? '';
}
const allow = (Principal: unknown, Action: string | readonly string[], Resource?: string) =>
  policyOf({ Effect: 'Allow', Principal, Action, Resource });

// Keys and objects.
const sharedKey: string = (
  await kms('CreateKey', { Policy: allow({ AWS: [AccountId, OTHER] }, 'kms:*', '*') })
).KeyMetadata.Arn;
const grantedKey = await site.newKey();
await kms('CreateGrant', {
  KeyId: grantedKey,
  GranteePrincipal: `arn:aws:iam::${OTHER}:root`,
  Operations: ['Encrypt'],
});
const encrypt = (KeyId: string, as?: S3Options) => call('kms:Encrypt', { KeyId, Plaintext: 'YQ==' }, as);
succeeded(await s3('PUT', '/files/a', { body: 'a' }));
succeeded(await s3('PUT', '/files/large', { body: Buffer.alloc(48 << 20) }));
succeeded(await s3('DELETE', '/files?publicAccessBlock'));
succeeded(await s3('PUT', '/files?policy', { body: allow('*', 's3:GetObject', 'arn:aws:s3:::files/*') }));
succeeded(await s3('PUT', '/theirs', other));
const headers = {
  'x-amz-server-side-encryption': 'aws:kms',
  'x-amz-server-side-encryption-aws-kms-key-id': sharedKey,
  'x-amz-server-side-encryption-bucket-key-enabled': 'true',
};
succeeded(await s3('PUT', '/theirs/a', { ...other, headers, body: 'a' }));
succeeded(await s3('PUT', '/theirs/large', { ...other, headers, body: Buffer.alloc(48 << 20) }));
const { Proxy: proxy } = JSON.parse(await command('xks', 'create', 'aws', '--json'));
const xks = xksCaller(proxy.UriEndpoint, JSON.parse(readFileSync(site.path('aws.xks.json'), 'utf8')));

// Identities.
const user = await site.newUser('ana');
const session = { credentials: credentialsIn(succeeded(await call('sts:GetSessionToken', {}, user))) };
const provider = `${new URL(issuer.url).host}/honest`;
succeeded(
  await call('iam:CreateOpenIDConnectProvider', { Url: `https://${provider}`, ClientIDList: ['app'] }),
);
const AssumeRolePolicyDocument = policyOf(
  { Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: OTHER } },
  {
    Effect: 'Allow',
    Action: 'sts:AssumeRoleWithWebIdentity',
    Principal: { Federated: `arn:aws:iam::${AccountId}:oidc-provider/${provider}` },
    Condition: { StringEquals: { [`${provider}:sub`]: 'job' } },
  },
);
succeeded(await call('iam:CreateRole', { RoleName: 'ci', AssumeRolePolicyDocument }));
const role = { RoleArn: `arn:aws:iam::${AccountId}:role/ci`, RoleSessionName: 'test' };
const guestUser = { UserName: 'ben', PolicyArn: 'arn:aws:iam::aws:policy/AdministratorAccess' };
for (const action of ['iam:CreateUser', 'iam:AttachUserPolicy'])
  succeeded(await call(action, guestUser, other));
const guest = { credentials: credentialsIn(succeeded(await call('iam:CreateAccessKey', guestUser, other))) };

// Volumes and snapshots.
async function attachedVolume(input: object, as?: S3Options) {
  const VolumeId = element(await ec2('CreateVolume', { ...ZONE, Size: 1, ...input }, as), 'volumeId');
  await ec2('AttachVolume', { VolumeId, InstanceId: `i-${VolumeId.slice(4)}`, Device: '/dev/sdf' }, as);
  const given = await json('lockholm:GetVolumeConnection', { VolumeId }, as);
  const target = { port: given.Port, identity: given.Identity, psk: Buffer.from(given.PreSharedKey, 'hex') };
  const connect = () => NbdClient.open(target, VolumeId);
  const client = await connect();
  await client.write(0, Buffer.alloc(4096, 'v'));
  return { VolumeId, client, connect };
}
const ownVolume = await attachedVolume({});
const volumeUnderKey = await attachedVolume({ Encrypted: true, KmsKeyId: sharedKey }, other);
const unrelatedVolume = await attachedVolume({}, other);
const SnapshotId = await site.ebs.upload({ 0: 'mine' });
await site.share(SnapshotId);

// An HSM, and its backup.
const cluster = await hsms.active({ TagList: [{ Key: 'lockholm:mode', Value: 'automatic' }] });
await hsms.readyBackups(cluster.id, 1);
const ResourceArn = (await hsms.backups(cluster.id))[0]?.BackupArn;
await json('cloudhsm:PutResourcePolicy', {
  ResourceArn,
  Policy: allow({ AWS: OTHER }, ['cloudhsm:CreateCluster', 'cloudhsm:DescribeBackups'], ResourceArn),
});
const address = parseAddress(await hsms.addressOf(cluster.id, cluster.hsm));
const trust = { anchor: hsms.ca.certificate, clusterId: cluster.id, allowLocked: false };
const canReachHsm = () =>
  HsmConnection.connect({ address, trust }).then(
    (connection) => {
      connection.close();
      return true;
    },
    () => false,
  );
const hsmSession = await hsms.login(cluster.id, cluster.hsm);

const ways: Record<string, () => Promise<{ readonly status: number; readonly text: string }>> = {
  'a root access key': () => encrypt(sharedKey),
  "a user's access key": () => s3('GET', '/files/a', user),
  'a session': () => encrypt(sharedKey, session),
  'a call that needs no permission': () => call('sts:GetCallerIdentity'),
  'a presigned URL': () => unsigned(presigned('/files/a')),
  'an anonymous request': () => unsigned('/files/a'),
  async 'a web identity'() {
    const WebIdentityToken = await issuer.token({ aud: 'app', sub: 'job' });
    const form = { Action: 'AssumeRoleWithWebIdentity', Version: '2011-06-15', WebIdentityToken, ...role };
    return unsigned('/', { method: 'POST', body: new URLSearchParams(form) });
  },
  'a trust policy': () => call('sts:AssumeRole', role, guest),
  'a key policy': () => encrypt(sharedKey, other),
  'a grant': () => encrypt(grantedKey, other),
  'a bucket policy': () => s3('GET', '/files/a', other),
  'a copy of an object': () =>
    s3('PUT', '/theirs/copy', { ...other, headers: { 'x-amz-copy-source': '/files/a' } }),
  "another account's object under its key": () => s3('GET', '/theirs/a', other),
  "another account's volume under its key": () =>
    call('lockholm:GetVolumeConnection', { VolumeId: volumeUnderKey.VolumeId }, other),
  'a volume from a shared snapshot': () => call('ec2:CreateVolume', { ...ZONE, SnapshotId }, other),
  'the blocks of a shared snapshot': () => site.ebs.send('ListSnapshotBlocks', { SnapshotId }, other),
  'a shared HSM backup': () =>
    call(
      'cloudhsm:CreateCluster',
      { HsmType: 'hsm1.medium', SubnetIds: SUBNETS, SourceBackupId: ResourceArn },
      other,
    ),
  'an XKS proxy': async () => ({ ...(await xks('/keys/aws/encrypt', { plaintext: 'YQ==' })), text: '' }),
};
async function assertAllWays(areOpen: boolean): Promise<void> {
  for (const [name, use] of Object.entries(ways)) {
    const { status, text } = await use();
    assert.ok(areOpen ? status === 200 : [400, 403].includes(status), `${name}: ${status} ${text}`);
  }
}

const questions = [
  { Who: `arn:aws:iam::${AccountId}:user/ana`, Subject: sharedKey },
  { Who: `arn:aws:iam::${OTHER}:user/ben`, Subject: 's3://files' },
  { Who: 'operator', Subject: ownVolume.VolumeId },
  { Who: 'operator', Subject: cluster.id },
];
const askCustody = () =>
  Array.fromAsync(questions, async (question) => (await callOperator(data, 'AskCustody', question)).Answer);
await assertAllWays(true);
const answers = await askCustody();

test('a suspension ends the uploads and downloads that have begun in the account', async () => {
  const begin = async (path: string) => {
    const response = await fetch(site.server().endpoint + path);
    assert.equal(response.status, 200);
    return response;
  };
  const downloads = {
    anonymous: await begin('/files/large'),
    'by the owner': await begin(presigned('/files/large')),
    'by another account': await begin(presigned('/files/large', other.credentials)),
  };
  const underKey = await begin(presigned('/theirs/large', other.credentials));
  let printed = '';
  const beforeBody = async () => {
    printed = await command('account', 'suspend', 'default', '--yes');
  };
  assert.match((await s3('PUT', '/files/late', { body: Buffer.alloc(1 << 20), beforeBody })).text, SUSPENDED);
  for (const [name, download] of Object.entries(downloads))
    await assert.rejects(download.arrayBuffer(), /terminated/, name);
  // SECURITY.md lists this limitation: the other account's download already has its data key.
  assert.equal((await underKey.arrayBuffer()).byteLength, 48 << 20);
  assert.match(printed, /is suspended.*Not stopped:.*account resume/s);
  assert.match(await command('account', 'list'), /SUSPENDED\n.*default +\d{4}-/);
});

test('no request can use the account, not even with a new access key', async () => {
  await assertAllWays(false);
  const { AccessKey } = await callOperator(data, 'CreateAccessKey', { AccountId });
  const { AccessKeyId, SecretAccessKey } = AccessKey ?? assert.fail();
  const credentials = { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey };
  assert.match((await encrypt(sharedKey, { credentials })).text, SUSPENDED);
});

test('the clients of volumes and HSMs are disconnected, and cannot reconnect', async () => {
  for (const { client, connect } of [ownVolume, volumeUnderKey]) {
    await assert.rejects(client.read(0, 4096), /the connection is closed/);
    await assert.rejects(connect(), isTlsRefusal);
  }
  await assert.rejects(hsmSession.call('info', {}), { code: 'unavailable' });
  assert.equal(await canReachHsm(), false);
});

test('other accounts keep working, and a caller without access does not learn of the suspension', async () => {
  using client = unrelatedVolume.client;
  await client.read(0, 4096);
  succeeded(await s3('GET', '/theirs/copy', other));
  assert.doesNotMatch((await s3('GET', '/files', other)).text, SUSPENDED);
  const { Problems } = await callOperator(data, 'GetStatus', {});
  assert.doesNotMatch(Problems.map(({ Kind }) => Kind).join(), /AccountsSuspended|Volume|Degraded/);
});

test('no custody answer changes', async () => {
  assert.deepEqual(await askCustody(), answers);
});

test('a resumption restores everything, and the tenant finds both actions in its log', async () => {
  assert.match(await command('account', 'resume', 'default', '--yes'), /is resumed.*cancelled until/s);
  for (const { connect } of [ownVolume, volumeUnderKey]) {
    using client = await waitForSuccess('the volume', () => connect());
    assert.deepEqual(await client.read(0, 4096), Buffer.alloc(4096, 'v'));
  }
  await waitFor('the HSM', canReachHsm);
  await assertAllWays(true);
  for (const AttributeValue of ['SuspendAccount', 'ResumeAccount']) {
    const LookupAttributes = [{ AttributeKey: 'EventName', AttributeValue }];
    assert.equal((await json('cloudtrail:LookupEvents', { LookupAttributes })).Events.length, 1);
  }
});

test('a suspension survives a restore and a promotion', async () => {
  await callOperator(data, 'SuspendAccount', { AccountId });
  await site.lose();
  await site.restore('data');
  await site.use('data');
  assert.match(await command('backup', 'promote', '--up-to-date'), /except .* suspended: 000000000000/);
  assert.match((await encrypt(sharedKey)).text, SUSPENDED);
  succeeded(await call('kms:ListKeys', {}, other));
  await callOperator(data, 'ResumeAccount', { AccountId });
  succeeded(await encrypt(sharedKey));
});

test('custodians must approve, and cannot replace the recipient of an account that cannot object', async () => {
  await establishCustodians(data);
  const target = { AccountId: OTHER };
  const announcement = { ...target, Recipient: (await newOwner()).recipient };
  const announced = async () => (await json('lockholm:GetRootRecipient', {}, other)).Announced;
  await runApproved(data, 'AnnounceRootRecipient', announcement);
  assert.ok(await announced());
  await assert.rejects(callOperator(data, 'SuspendAccount', target), /cannot do this alone/);
  const request = await approvedRequest(data, 'SuspendAccount', target);
  const spare = await approvedRequest(data, 'SuspendAccount', target);
  // The tenant cannot void the request by changing its account's row.
  succeeded(await call('iam:CreateAccountAlias', { AccountAlias: 'changed' }, other));
  await runFile(data, request);
  await assert.rejects(draft(data, 'AnnounceRootRecipient', announcement), /could not object/);
  await assert.rejects(callOperator(data, 'ResumeAccount', target), /cannot do this alone/);
  await runApproved(data, 'ResumeAccount', target);
  assert.equal(await announced(), undefined);
  await assert.rejects(runFile(data, spare), /Make a new request/);
});

test('a restore to an earlier time keeps the later suspensions that were not ended', async () => {
  const before = Date.now();
  await runApproved(data, 'SuspendAccount', { AccountId: OTHER });
  await runApproved(data, 'ResumeAccount', { AccountId: OTHER });
  await runApproved(data, 'SuspendAccount', { AccountId });
  await callOperator(data, 'ResumeAccount', { AccountId, DryRun: true });
  await site.server().stop();
  await site.restore('earlier', before);
  await site.use('earlier');
  const { Accounts } = await callOperator(site.path('earlier'), 'ListAccounts', {});
  assert.deepEqual(
    Accounts.filter((account) => account.SuspendedSince).map((account) => account.AccountId),
    [AccountId],
  );
  assert.match((await encrypt(sharedKey)).text, SUSPENDED);
});
