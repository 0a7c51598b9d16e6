/**
 * Backups that are copied to another Region or shared with another account, and what the custody report says.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { EncryptCommand } from '@aws-sdk/client-kms';
import { callUnchecked } from '../../src/cli/client/operator-client.ts';
import { keyInStore } from '../custody-report/key-in-store.ts';
import { type RunningServer, startRunning } from '../custody-report/running.ts';
import { anyCaller, credentialsIn, policyOf, succeeded } from '../support/any-service.ts';
import { HsmUser, SUBNETS, ZONES } from '../support/cloudhsm.ts';
import { waitFor } from '../support/polling.ts';
import { type RawOptions, rawCaller } from '../system/clients/raw.ts';

const GUEST = '222233334444';
const west = { region: 'us-west-2' };
let server: RunningServer;
let user: HsmUser;
let guest: RawOptions;
let cluster = '';
let BackupId = '';
let ResourceArn = '';

// biome-ignore lint/suspicious/noExplicitAny: outputs are looked at member by member
async function call(operation: string, input: object, as: RawOptions = {}): Promise<any> {
  return (
    await rawCaller(server)(operation, input, { service: 'cloudhsm', target: 'BaldrApiService', ...as })
  ).json;
}
const refused = async (error: RegExp, ...args: Parameters<typeof call>) =>
  assert.match(String((await call(...args)).__type), error);
const restore = (SourceBackupId: string) => ({ HsmType: 'hsm1.medium', SubnetIds: SUBNETS, SourceBackupId });
const statement = (more: object = {}) => ({
  Effect: 'Allow',
  Principal: { AWS: GUEST },
  Action: ['cloudhsm:CreateCluster', 'cloudhsm:DescribeBackups'],
  Resource: ResourceArn,
  ...more,
});
const policy = (...Statement: object[]) => ({
  ResourceArn,
  Policy: JSON.stringify({ Version: '2012-10-17', Statement }),
});
const report = async () => JSON.stringify(await server.report(cluster));

async function startsHsm(ClusterId: string, zone: string, as: RawOptions): Promise<void> {
  const described = async () =>
    (await call('DescribeClusters', { Filters: { clusterIds: [ClusterId] } }, as)).Clusters[0];
  await waitFor('the cluster', async () => (await described()).State === 'ACTIVE');
  assert.ok((await call('CreateHsm', { ClusterId, AvailabilityZone: zone }, as)).Hsm);
  await waitFor('its HSM', async () => (await described()).Hsms[0].State === 'ACTIVE');
}

before(async () => {
  server = await startRunning();
  user = new HsmUser(server);
  const { AccessKey } = await callUnchecked<{ AccessKey: { AccessKeyId: string; SecretAccessKey: string } }>(
    server.data,
    'CreateAccount',
    { Name: 'guest', AccountId: GUEST },
  );
  guest = { credentials: { accessKeyId: AccessKey.AccessKeyId, secretAccessKey: AccessKey.SecretAccessKey } };
  const made = await user.active({ TagList: [{ Key: 'lockholm:mode', Value: 'automatic' }] });
  cluster = made.id;
  await user.readyBackups(cluster, 1);
  const admin = await user.login(cluster, made.hsm);
  const alice = { user: 'alice', password: 'alice-password' };
  await admin.call('createUser', { ...alice, role: 1 });
  await (await user.login(cluster, made.hsm, alice)).call('generateKey', {
    label: 'k',
    usage: 0,
    extractable: false,
  });
  await callUnchecked(server.data, 'BackUpHsmClusters', { ClusterId: cluster });
  ({ BackupId, BackupArn: ResourceArn } = (await call('DescribeBackups', {})).Backups[0]);
});
after(async () => {
  user.close();
  await server.stop();
});

test('a copy has the tags of its source, restores in its Region, and is a place in the report', async () => {
  const TagList = [{ Key: 'team', Value: 'pki' }];
  await call('TagResource', { ResourceId: BackupId, TagList });
  await refused(/InvalidRequest/, 'CopyBackupToRegion', { BackupId, DestinationRegion: 'us-east-1' });
  await refused(/NotFound/, 'CopyBackupToRegion', { BackupId, DestinationRegion: west.region }, guest);
  const { DestinationBackup } = await call('CopyBackupToRegion', {
    BackupId,
    DestinationRegion: west.region,
  });
  assert.deepEqual([DestinationBackup.SourceBackup, DestinationBackup.SourceCluster], [BackupId, cluster]);
  const Filters = { sourceBackupIds: [BackupId], states: ['READY'] };
  const copy = await waitFor(
    'the copy',
    async () => (await call('DescribeBackups', { Filters }, west)).Backups[0],
  );
  assert.deepEqual([copy.TagList, copy.SourceRegion], [TagList, 'us-east-1']);
  assert.ok((await report()).includes(copy.BackupId));
  await startsHsm(
    (await call('CreateCluster', restore(copy.BackupId), west)).Cluster.ClusterId,
    'us-west-2a',
    west,
  );
});

test('a Deny by Region stops a copy into it', async () => {
  const api = anyCaller(server);
  const copier = { UserName: 'copier', PolicyName: 'most' };
  const Condition = { StringEquals: { 'aws:RequestedRegion': west.region } };
  const PolicyDocument = policyOf(
    { Effect: 'Allow', Action: 'cloudhsm:*', Resource: '*' },
    { Effect: 'Deny', Action: 'cloudhsm:CopyBackupToRegion', Resource: '*', Condition },
  );
  succeeded(await api('iam:CreateUser', copier));
  succeeded(await api('iam:PutUserPolicy', { ...copier, PolicyDocument }));
  const credentials = credentialsIn(succeeded(await api('iam:CreateAccessKey', copier)));
  const copy = (DestinationRegion: string) => ({ BackupId, DestinationRegion });
  await refused(/AccessDenied/, 'CopyBackupToRegion', copy(west.region), { credentials });
  assert.ok((await call('CopyBackupToRegion', copy('eu-west-1'), { credentials })).DestinationBackup);
});

test('a policy shares only describing and restoring, and its Deny wins', async () => {
  assert.deepEqual(await call('GetResourcePolicy', { ResourceArn }), {});
  await refused(/AccessDenied/, 'CreateCluster', restore(ResourceArn), guest);
  await refused(/InvalidRequest/, 'PutResourcePolicy', { ResourceArn, Policy: '{' });
  const longKey = { StringEquals: { [`aws:ResourceTag/${'a'.repeat(16_384)}`]: 'b' } };
  await refused(/InvalidRequest/, 'PutResourcePolicy', policy(statement({ Condition: longKey })));
  await refused(/InvalidRequest/, 'PutResourcePolicy', policy(statement({ Action: 'cloudhsm:*' })));
  const Condition = { StringEquals: { 'aws:ResourceTag/team': 'pki' } };
  await call('PutResourcePolicy', policy(statement(), statement({ Effect: 'Deny', Condition })));
  await refused(/AccessDenied/, 'CreateCluster', restore(ResourceArn), guest);
  assert.deepEqual((await call('DescribeBackups', { Shared: true }, guest)).Backups, []);
  await call('PutResourcePolicy', policy(statement()));
  assert.equal((await call('DescribeBackups', { Shared: true }, guest)).Backups[0].BackupArn, ResourceArn);
  await refused(/AccessDenied/, 'GetResourcePolicy', { ResourceArn }, guest);
  await refused(/AccessDenied/, 'DeleteResourcePolicy', { ResourceArn }, guest);
  await refused(/AccessDenied/, 'PutResourcePolicy', policy(statement()), guest);
  assert.match(await report(), new RegExp(`is shared with account ${GUEST}`));
});

test('a cluster from a shared backup outlasts the share, and so does its path in the report', async () => {
  const { ClusterId } = (await call('CreateCluster', restore(ResourceArn), guest)).Cluster;
  assert.match((await call('DeleteResourcePolicy', { ResourceArn })).Policy, /CreateCluster/);
  await refused(/AccessDenied/, 'CreateCluster', restore(ResourceArn), guest);
  await startsHsm(ClusterId, 'us-east-1a', guest);
  assert.match(await report(), new RegExp(`Account ${GUEST} created a cluster`));
  assert.deepEqual(await server.cells(cluster, [`account ${GUEST}`]), [{ material: 'alone', use: 'alone' }]);
  assert.match(JSON.stringify(await server.report(ClusterId)), /Its cluster comes from the HSM backup/);
});

test('the server and a connected key store follow a replaced cluster key, and a backup is made', async () => {
  assert.doesNotMatch(await report(), /nobody copied the cluster key/);
  const hsm = (await user.cluster(cluster))?.Hsms?.[0]?.HsmId ?? '';
  await user.hsmReaches(cluster, await user.createHsm(cluster, ZONES[1]), 'ACTIVE');
  const { length } = await user.backups(cluster);
  const { arn: KeyId } = await keyInStore(server, user, cluster, hsm);
  assert.match(
    JSON.stringify(await server.report(KeyId)),
    /does not have this key, but has the cluster’s key/,
  );
  const encrypt = () => server.kms.send(new EncryptCommand({ KeyId, Plaintext: Buffer.from('kept') }));
  await Promise.all([(await user.login(cluster, hsm)).call('replaceClusterKey', {}), encrypt()]);
  await user.readyBackups(cluster, length + 1);
  await encrypt();
});
