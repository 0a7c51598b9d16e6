/**
 * Run with the folder of a small file system. The first account, whose limit is removed, takes all that it
 * can with every operation of every service. Prints the steps that have passed, as one line of JSON.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { freeSpace } from '../../../../src/base/files/disk-space.ts';
import { FIRST_ACCOUNT as GREEDY } from '../../../../src/base/ids.ts';
import { callOperator } from '../../../../src/cli/client/operator-client.ts';
import { services } from '../../../../src/service-registry/index.ts';
import type { Sample } from '../../../platform/auth/sample-requests.ts';
import { type S3Options, type S3Reply, s3Caller } from '../../../s3/s3-raw.ts';
import { samplesFor } from '../../../service-registry/samples.ts';
import { anyCaller, credentialsIn, element, policyOf, succeeded } from '../../../support/any-service.ts';
import { startHypervisor } from '../../../support/attestation.ts';
import { SUBNETS } from '../../../support/cloudhsm.ts';
import { NbdClient, WRITE_ZEROES } from '../../../support/nbd-client.ts';
import { waitFor } from '../../../support/polling.ts';
import { startProcess } from '../../../support/server.ts';

const MIB = 1024 * 1024;
const OTHER = '111122223333';
const NO_HOLE = 2;
const ENOSPC = 28;
const ZONE = { AvailabilityZone: 'us-east-1a', Size: 1 };
const REMOVES = /^(?:Abort|Delete|Detach|Disable|Disconnect|Remove|Reset|Retire|Revoke|Schedule|Untag)/;

const data = join(process.argv[2] ?? '', 'data');
let server = await startProcess({ data, args: ['--console-listen=127.0.0.1:0'] });
const call = anyCaller(server);
const s3 = s3Caller(server);
const json = async (...args: Parameters<typeof call>) => JSON.parse(succeeded(await call(...args)) || '{}');
const usageOf = async (AccountId: string) =>
  (await callOperator(data, 'GetStorageUsage', { AccountId })).Accounts[0] ?? assert.fail('no account');
const wrongEntries = async () => (await callOperator(data, 'RecountStorage', {})).Corrected;

/** Returns the first reply that is not a success. */
async function untilRefused(send: (n: number) => Promise<S3Reply>): Promise<S3Reply> {
  for (let n = 0; ; n++) {
    const reply = await send(n);
    if (reply.status >= 300) return reply;
  }
}

const keyPolicy = (account: string, Sid: string, ...more: object[]) =>
  policyOf({ Sid, Effect: 'Allow', Principal: { AWS: account }, Action: 'kms:*', Resource: '*' }, ...more);
const createLongKey = (account: string, as?: S3Options) =>
  call('kms:CreateKey', { Policy: keyPolicy(account, 'x'.repeat(30_000)) }, as);

/** Creates what an account needs later, and returns a function that uses, revokes and deletes it. */
async function prepareEssentials(account: string, as: S3Options) {
  const KeyId = (await json('kms:CreateKey', {}, as)).KeyMetadata.Arn;
  const grant = { KeyId, GranteePrincipal: `arn:aws:iam::${account}:root`, Operations: ['Decrypt'] };
  const { GrantId } = await json('kms:CreateGrant', grant, as);
  const UserName = 'leaver';
  succeeded(await call('iam:CreateUser', { UserName }, as));
  const { accessKeyId } = credentialsIn(succeeded(await call('iam:CreateAccessKey', { UserName }, as)));
  const volume = await call('ec2:CreateVolume', { ...ZONE, Encrypted: true, KmsKeyId: KeyId }, as);
  const VolumeId = element(succeeded(volume), 'volumeId');
  const path = `/kept-${account}`;
  succeeded(await s3('PUT', path, as));
  const headers = { 'x-amz-server-side-encryption': 'aws:kms' };
  succeeded(await s3('PUT', `${path}/a`, { ...as, headers, body: 'kept' }));

  return async (): Promise<void> => {
    const { CiphertextBlob } = await json('kms:Encrypt', { KeyId, Plaintext: 'eA==' }, as);
    assert.equal((await json('kms:Decrypt', { CiphertextBlob }, as)).Plaintext, 'eA==');
    assert.equal((await s3('GET', `${path}/a`, as)).text, 'kept');
    using nbd = await attach(VolumeId, as);
    await nbd.read(0, 4096);

    const deny = { Effect: 'Deny', Action: 'kms:Sign', Resource: '*' };
    const Policy = keyPolicy(account, 'own', { ...deny, Principal: '*' });
    for (const [action, input] of [
      ['kms:PutKeyPolicy', { KeyId, Policy }],
      ['kms:RevokeGrant', { KeyId, GrantId }],
      ['iam:PutUserPolicy', { UserName, PolicyName: 'deny', PolicyDocument: policyOf(deny) }],
      ['iam:UpdateAccessKey', { UserName, AccessKeyId: accessKeyId, Status: 'Inactive' }],
      ['iam:DeleteAccessKey', { UserName, AccessKeyId: accessKeyId }],
      ['kms:DisableKey', { KeyId }],
      ['kms:ScheduleKeyDeletion', { KeyId }],
    ] as const)
      succeeded(await call(action, input, as));
    await deleteVolume(VolumeId, as);
    succeeded(await s3('DELETE', `${path}/a`, as));
  };
}

async function attach(VolumeId: string, as?: S3Options): Promise<NbdClient> {
  succeeded(
    await call('ec2:AttachVolume', { VolumeId, InstanceId: `i-${VolumeId.slice(4)}`, Device: 'sdf' }, as),
  );
  const { Port, Identity, PreSharedKey } = await json('lockholm:GetVolumeConnection', { VolumeId }, as);
  return NbdClient.open({ port: Port, identity: Identity, psk: Buffer.from(PreSharedKey, 'hex') });
}

async function deleteVolume(VolumeId: string, as?: S3Options): Promise<void> {
  succeeded(await call('ec2:DetachVolume', { VolumeId }, as));
  await waitFor(
    'the deletion',
    async () => (await call('ec2:DeleteVolume', { VolumeId }, as)).status === 200,
  );
}

/** Sends a sample for real, with new names for what it creates. */
function sendNew({ operation, input, send }: Sample, service: string): Promise<S3Reply> {
  if (input === undefined || service === 'ebs') return send({});
  const fresh = JSON.stringify({ ...input, DryRun: undefined }).replaceAll('"new"', `"${randomUUID()}"`);
  return call(`${service}:${operation}`, JSON.parse(fresh));
}

const passed: string[] = [];
try {
  const { AccessKeyId = '', SecretAccessKey = '' } =
    (await callOperator(data, 'CreateAccount', { AccountId: OTHER })).AccessKey ?? {};
  const other = { credentials: { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey } };
  const parts = { call, server, hypervisor: startHypervisor(Date.now() - 60_000) };
  const samples = new Map<string, readonly Sample[]>();
  for (const service of services) samples.set(service.name, await samplesFor(service, parts));
  const essentials = [await prepareEssentials(GREEDY, {}), await prepareEssentials(OTHER, other)];

  // Keys count towards a storage limit.
  await callOperator(data, 'SetStorageLimit', { AccountId: OTHER, Limit: 2 ** 30 + MIB, Hsms: 1 });
  const overLimit = await untilRefused(() => createLongKey(OTHER, other));
  assert.match(overLimit.text, /LimitExceededException.*storage limit of 1074790400 bytes/);
  const { RowBytes, VolumeBytes } = await json('lockholm:GetAccountUsage', {}, other);
  assert.ok(RowBytes > 0.9 * MIB && RowBytes <= MIB && VolumeBytes === 2 ** 30, String(RowBytes));
  passed.push('limit');

  // The limit on HSMs holds across Regions.
  await callOperator(data, 'SetStorageLimit', { AccountId: OTHER });
  const secondHsm = await untilRefused(async (n) => {
    const as = { ...other, region: `xx-north-${n + 1}` };
    const { Cluster } = await json(
      'cloudhsm:CreateCluster',
      { HsmType: 'hsm1.medium', SubnetIds: SUBNETS },
      as,
    );
    const isReady = async () =>
      (await json('cloudhsm:DescribeClusters', {}, as)).Clusters[0].State === 'UNINITIALIZED';
    await waitFor('the cluster', isReady);
    return call(
      'cloudhsm:CreateHsm',
      { ClusterId: Cluster.ClusterId, AvailabilityZone: `${as.region}a` },
      as,
    );
  });
  assert.match(secondHsm.text, /CloudHsmResourceLimitExceededException.*limit of 1 HSMs in all Regions/);
  assert.equal((await usageOf(OTHER)).Hsms, 1);
  passed.push('regions');

  // By default, one NBD request leaves space for the uploads of others.
  succeeded(await call('ec2:DisableEbsEncryptionByDefault', {}));
  const createVolume = async () => element(succeeded(await call('ec2:CreateVolume', ZONE)), 'volumeId');
  const [filled = '', rest = '', ...Resources] = await Promise.all(Array.from({ length: 152 }, createVolume));
  {
    using nbd = await attach(filled);
    assert.equal((await nbd.request(WRITE_ZEROES, 0, 2 ** 30, NO_HOLE)).error, ENOSPC);
  }
  succeeded(await s3('PUT', `/kept-${OTHER}/small`, { ...other, body: Buffer.alloc(MIB / 2) }));
  passed.push('share');

  // Without a limit it takes all space for content, and tags then take all space for rows.
  await callOperator(data, 'SetStorageLimit', { AccountId: GREEDY, Unlimited: true });
  {
    using nbd = await attach(rest);
    assert.equal((await nbd.request(WRITE_ZEROES, 0, 2 ** 30, NO_HOLE)).error, ENOSPC);
  }
  succeeded(await call('kms:CreateKey', {}, other));
  const tagsOf = (n: number) =>
    Array.from({ length: 6 }, (_, i) => ({ Key: `${n}-${i}`.padEnd(127, 'k'), Value: 'v'.repeat(255) }));
  const noTags = await untilRefused((n) => call('ec2:CreateTags', { Resources, Tags: tagsOf(n) }));
  assert.match(noTags.text, /ResourceLimitExceeded.*is full/);
  assert.match((await untilRefused(() => createLongKey(GREEDY))).text, /LimitExceededException.*is full/);
  passed.push('blocks');

  // An operation is repeated until it is refused, or adds nothing more.
  await untilRefused((n) => call('iam:CreateUser', { UserName: `filler${n}` }));
  const refusing = new Set<string>();
  for (const { name, operations, errors } of services)
    for (const sample of samples.get(name) ?? []) {
      const declaration = operations.find((each) => each.name === sample.operation);
      if (declaration === undefined || declaration.readOnly || REMOVES.test(declaration.name)) continue;
      for (let held = -1, now = (await usageOf(GREEDY)).Bytes; now > held; ) {
        const { status, text, headers } = await sendNew(sample, name);
        assert.doesNotMatch(text, /Internal(?:Error|Failure|Server|Exception)/, sample.action);
        if (
          /is full/.test(text) &&
          (status === 507 || (text + JSON.stringify(headers)).includes(errors.quota))
        )
          refusing.add(name);
        [held, now] = [now, status < 300 ? (await usageOf(GREEDY)).Bytes : now];
      }
    }
  const storing = services.filter(({ tables }) => tables.length > 0).map(({ name }) => name);
  assert.deepEqual(
    storing.filter((name) => !refusing.has(name)),
    // STS stores a row only when a person first signs in, and no sample has a provider's token.
    ['sts'],
  );
  assert.ok(freeSpace(data).bytes > 12 * MIB, 'half of the reserve is left');
  passed.push('operations');

  for (const use of essentials) await use();
  passed.push('essentials');

  await deleteVolume(filled);
  const body = Buffer.alloc(MIB);
  await waitFor(
    'space',
    async () => (await s3('PUT', `/kept-${OTHER}/b`, { ...other, body })).status === 200,
  );
  succeeded(await createLongKey(GREEDY));
  assert.equal(await wrongEntries(), 0);
  passed.push('deletion');

  const puts = Array.from({ length: 64 }, (_, n) =>
    s3('PUT', `/kept-${GREEDY}/${n % 8}`, { body: 'x'.repeat(n) }),
  );
  const ended = Promise.allSettled(puts);
  await Promise.race(puts);
  await server.kill();
  await ended;
  server = await startProcess({ data });
  assert.equal(await wrongEntries(), 0);
  passed.push('kill');
} finally {
  await server.stop();
}
console.log(JSON.stringify(passed));
