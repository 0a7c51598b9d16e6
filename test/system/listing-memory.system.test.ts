/**
 * The memory that listings take does not grow with an account's data. The test fills an account with entities
 * of the largest accepted size, and calls each listing operation many times at once, at two sizes of the
 * account.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { effects as cloudhsm } from '../../src/cloudhsm/model/access-by-action.ts';
import { effects as ec2 } from '../../src/ebs/model/access-by-action.ts';
import { effects as iam } from '../../src/iam/model/access-by-action.ts';
import { effects as kms } from '../../src/kms/model/access-by-action.ts';
import { s3Caller } from '../s3/s3-raw.ts';
import { anyCaller, element, succeeded } from '../support/any-service.ts';
import { waitFor } from '../support/polling.ts';
import { skipFile } from '../support/programs.ts';
import { startProcess, type TestServer } from '../support/server.ts';

// Subjects: src/iam/ src/kms/operations/list- src/kms/operations/shared/ src/ebs/operations/shared/
// Subjects: src/cloudhsm/operations/ src/s3/operations/list- src/tagging/ src/base/aws/paging
await skipFile(process.platform !== 'linux' && 'needs /proc');

/** The numbers of entities of each kind. The smaller one already fills the server's cache of IAM entities. */
const SIZES = [25, 125] as const;
/** Volumes, snapshots and clusters are slow to create, so the account has this many times fewer of them. */
const SLOW_KINDS_DIVISOR = 5;
const AT_ONCE = 30;
const MIB = 1024 ** 2;
const ROOT = 'arn:aws:iam::000000000000:root';
const INSTANCE = 'i-0123456789abcdef0';

/** Returns a policy that white space pads to `length` characters. */
const padded = (length: number, Statement: object): string =>
  `${JSON.stringify({ Version: '2012-10-17', Statement: [Statement] })
    .slice(0, -1)
    .padEnd(length - 1)}}`;
const IAM_POLICY_LENGTH = 131_072;
const PolicyDocument = padded(IAM_POLICY_LENGTH, { Effect: 'Allow', Action: 's3:GetObject', Resource: '*' });
const allowRoot = (Action: string, Resource?: string) => ({
  Effect: 'Allow',
  Principal: { AWS: ROOT },
  Action,
  Resource,
});
const Tags = Array.from({ length: 50 }, (_, i) => ({ Key: `${i}`.padEnd(127, 'k'), Value: 'v'.repeat(255) }));
/** Three entities have two inline policies each. There is also a trust policy, and five policy versions. */
const IAM_BYTES_PER_ENTITY_SET = (3 * 2 + 1 + 5) * IAM_POLICY_LENGTH;
const policyArn = (name: string) => `arn:aws:iam::000000000000:policy/${name}`;

/** The IDs that the server has chosen for the first entities. */
type Ids = Partial<Record<'KeyId' | 'VolumeId' | 'SnapshotId' | 'ResourceId' | 'UploadId', string>>;

function clientOf(server: TestServer) {
  const [any, s3] = [anyCaller(server), s3Caller(server)];
  return {
    any,
    call: async (action: string, input: object) => succeeded(await any(action, input)),
    s3: async (method: string, path: string, body = '', more = {}) => {
      const headers = { ...(body !== '' && { 'Content-MD5': hash('md5', body, 'base64') }), ...more };
      return succeeded(await s3(method, path, { body, headers }));
    },
  };
}
type Client = ReturnType<typeof clientOf>;

async function addIamEntities({ call }: Client, name: string): Promise<void> {
  const PolicyArn = policyArn(name);
  await call('iam:CreatePolicy', { PolicyName: name, PolicyDocument, Tags });
  for (let version = 2; version <= 5; version++)
    await call('iam:CreatePolicyVersion', { PolicyArn, PolicyDocument });
  const common = { Tags, PermissionsBoundary: PolicyArn };
  const AssumeRolePolicyDocument = padded(IAM_POLICY_LENGTH, allowRoot('sts:AssumeRole'));
  const inputs = { Group: {}, Role: { ...common, AssumeRolePolicyDocument }, User: common };
  for (const [kind, input] of Object.entries(inputs)) {
    const named = { [`${kind}Name`]: name };
    await call(`iam:Create${kind}`, { ...named, ...input });
    for (const PolicyName of ['a', 'b'])
      await call(`iam:Put${kind}Policy`, { ...named, PolicyName, PolicyDocument });
    await call(`iam:Attach${kind}Policy`, { ...named, PolicyArn: policyArn('entity-0') });
  }
  await call('iam:AddUserToGroup', { UserName: name, GroupName: 'entity-0' });
  await call('iam:CreateAccessKey', { UserName: name });
  await call('iam:CreateInstanceProfile', { InstanceProfileName: name, Tags });
  await call('iam:AddRoleToInstanceProfile', { InstanceProfileName: name, RoleName: name });
  await call('iam:CreateOpenIDConnectProvider', { Url: `https://${name}.example.com`, Tags });
}

async function addKey({ call }: Client, name: string, ids: Ids): Promise<void> {
  const { KeyMetadata } = JSON.parse(
    await call('kms:CreateKey', {
      Policy: JSON.stringify({ Statement: [{ ...allowRoot('kms:*', '*'), Sid: 's'.repeat(32_000) }] }),
      Description: 'd'.repeat(8192),
      Tags: Tags.map(({ Key, Value }) => ({ TagKey: Key, TagValue: Value })),
    }),
  );
  ids.KeyId ??= KeyMetadata.KeyId;
  await call('kms:CreateAlias', { AliasName: `alias/${name}`, TargetKeyId: KeyMetadata.KeyId });
  const context = Object.fromEntries(Tags.slice(0, 8).map(({ Key }) => [Key, 'v'.repeat(384)]));
  await call('kms:CreateGrant', {
    KeyId: ids.KeyId,
    GranteePrincipal: ROOT,
    RetiringPrincipal: ROOT,
    Operations: ['Decrypt'],
    Constraints: { EncryptionContextEquals: context },
  });
}

async function addBucket({ s3 }: Client, name: string, ids: Ids): Promise<void> {
  await s3('PUT', `/${name}`);
  await s3('PUT', `/${name}?policy`, padded(20 * 1024, allowRoot('s3:*', `arn:aws:s3:::${name}`)));
  const tags = Tags.map(({ Key, Value }) => `<Tag><Key>${Key}</Key><Value>${Value}</Value></Tag>`);
  await s3('PUT', `/${name}?tagging`, `<Tagging><TagSet>${tags.join('')}</TagSet></Tagging>`);
  const object = `/entity-0/${name.padEnd(1024, 'k')}`;
  const metadata = { 'x-amz-meta-a': 'm'.repeat(2040) };
  await s3('PUT', object, 'content', metadata);
  const upload = element(await s3('POST', `${object}?uploads`, '', metadata), 'UploadId');
  ids.UploadId ??= upload;
}

async function addVolume({ call }: Client, ids: Ids): Promise<void> {
  const tagged = (ResourceType: string) => ({ TagSpecifications: [{ ResourceType, Tags }] });
  const input = { AvailabilityZone: 'us-east-1a', Size: 1, ...tagged('volume') };
  const VolumeId = element(await call('ec2:CreateVolume', input), 'volumeId');
  const snapshot = await call('ec2:CreateSnapshot', { VolumeId, ...tagged('snapshot') });
  ids.VolumeId ??= VolumeId;
  ids.SnapshotId ??= element(snapshot, 'snapshotId');
}

/** Adds a cluster, and deletes it unless it is the first. A quota limits all but the deleted clusters. */
async function addCluster({ any }: Client, ids: Ids): Promise<void> {
  /** Repeats a call while a cluster is still being created or deleted. */
  async function call(action: string, input: object): Promise<string> {
    const reply = await waitFor(`${action} to be accepted`, async () => {
      const each = await any(action, input);
      return !/CREATE_IN_PROGRESS\.|which is the limit/.test(each.text) && each;
    });
    return succeeded(reply);
  }
  const input = { HsmType: 'hsm1.medium', SubnetIds: ['subnet-0a1b2c3d'], TagList: Tags };
  const { ClusterId } = JSON.parse(await call('cloudhsm:CreateCluster', input)).Cluster;
  if (ids.ResourceId === undefined) ids.ResourceId = ClusterId;
  else await call('cloudhsm:DeleteCluster', { ClusterId });
}

/** Returns the input of each listing operation, by its action. It includes the scans with other names. */
function listingsOf({ KeyId, VolumeId, SnapshotId, ResourceId }: Ids): ReadonlyMap<string, object> {
  const name = 'entity-0';
  const inputs: readonly (readonly [RegExp, object])[] = [
    [/^iam:ListEntitiesForPolicy|^iam:ListPolicy/, { PolicyArn: policyArn(name) }],
    [/^iam:List(GroupsForUser|AccessKeys|UserTags|.*UserPolicies)/, { UserName: name }],
    [/^iam:List(.*ForRole|RoleTags|.*RolePolicies)/, { RoleName: name }],
    [/^iam:(GetGroup|List.*GroupPolicies)/, { GroupName: name }],
    [/^iam:ListInstanceProfileTags/, { InstanceProfileName: name }],
    [
      /^iam:ListOpenIDConnectProviderTags/,
      { OpenIDConnectProviderArn: `arn:aws:iam::000000000000:oidc-provider/${name}.example.com` },
    ],
    [/^iam:GetPolicy/, { PolicyArn: 'arn:aws:iam::aws:policy/AdministratorAccess' }],
    [/^kms:(DescribeKey|List(Grants|KeyPolicies|KeyRotations|ResourceTags))/, { KeyId }],
    [/^kms:ListRetirableGrants/, { RetiringPrincipal: ROOT }],
    [/^kms:ListKeys/, { Limit: 1000 }],
    [/^ec2:DescribeSnapshotAttribute/, { SnapshotId, Attribute: 'createVolumePermission' }],
    [/^ec2:DescribeVolumeAttribute/, { VolumeId, Attribute: 'autoEnableIO' }],
    [/^ec2:DescribeInstances/, { InstanceIds: [INSTANCE] }],
    [/^cloudhsm:ListTags/, { ResourceId }],
    [/^cloudhsm:DescribeClusters/, { Filters: { states: ['DELETED'] } }],
  ];
  const scans = ['AccountAuthorizationDetails', 'AccountSummary', 'CredentialReport', 'Group', 'Policy'];
  const actions = Object.entries({ iam, kms, ec2, cloudhsm })
    .flatMap(([service, operations]) => Object.keys(operations).map((each) => `${service}:${each}`))
    // The server has no organizations, so this operation always fails.
    .filter((action) => /:(List|Describe)/.test(action) && action !== 'iam:ListOrganizationsFeatures')
    .concat(scans.map((each) => `iam:Get${each}`))
    .concat('tagging:GetResources', 'tagging:GetTagKeys');
  return new Map(actions.map((action) => [action, inputs.find(([form]) => form.test(action))?.[1] ?? {}]));
}

const s3ListingsOf = ({ UploadId }: Ids): readonly string[] => [
  '/',
  ...['', 'list-type=2', 'versions', 'uploads'].map((query) => `/entity-0?${query}`),
  ...['analytics', 'intelligent-tiering', 'inventory', 'metrics'].map((query) => `/entity-0?${query}`),
  `/entity-0/${'entity-0'.padEnd(1024, 'k')}?uploadId=${UploadId}`,
];

/** Returns a process's peak resident memory in MiB. */
const residentPeakOf = (pid: number): number =>
  Math.round(Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024);

/** Returns the API process's peaks of resident and of live memory during `work`, in MiB. */
async function measure(server: TestServer, work: () => Promise<void>) {
  // The API process is the supervisor's largest child.
  const children = readFileSync(`/proc/${server.pid}/task/${server.pid}/children`, 'utf8').trim().split(' ');
  const [pid = assert.fail()] = children.map(Number).sort((a, b) => residentPeakOf(b) - residentPeakOf(a));
  // This resets the peak to the current value (proc(5), "clear_refs").
  writeFileSync(`/proc/${pid}/clear_refs`, '5');
  const logStart = server.logged().length;
  process.kill(pid, 'SIGUSR2');
  await work();
  process.kill(pid, 'SIGUSR2');
  const samples =
    server
      .logged()
      .slice(logStart)
      .match(/(?<=live bytes: )\d+/g) ?? assert.fail('no samples');
  return { resident: residentPeakOf(pid), live: Math.round(Math.max(...samples.map(Number)) / MIB) };
}

test('the memory of listings does not grow with the account', async (t) => {
  const server = await startProcess({
    env: { NODE_OPTIONS: `--import ${import.meta.resolve('./live-memory.ts')}` },
  });
  t.after(() => server.stop());
  const client = clientOf(server);
  const ids: Ids = {};

  async function fill(from: number, to: number): Promise<void> {
    const names = Array.from({ length: to - from }, (_, i) => `entity-${from + i}`);
    const fewer = names.slice(0, names.length / SLOW_KINDS_DIVISOR);
    await Promise.all([
      Array.fromAsync(names, (name) => addIamEntities(client, name)),
      Array.fromAsync(names, (name) => addKey(client, name, ids)),
      Array.fromAsync(names, (name) => addBucket(client, name, ids)),
      Array.fromAsync(fewer, () => addVolume(client, ids)),
      Array.fromAsync(fewer, () => addCluster(client, ids)),
    ]);
  }

  const [small = 0, large = 0] = await Array.fromAsync(SIZES, async (size, i) => {
    await fill(SIZES[i - 1] ?? 0, size);
    const listings = [
      ...[...listingsOf(ids)].map((listing) => () => client.call(...listing)),
      ...s3ListingsOf(ids).map((path) => () => client.s3('GET', path)),
    ];
    const { resident, live } = await measure(server, async () => {
      for (const list of listings) await Promise.all(Array.from({ length: AT_ONCE }, list));
    });
    t.diagnostic(`${size} entities, ${listings.length} listings: ${resident} MiB resident, ${live} MiB live`);
    return live;
  });
  // Compare the live memory, because the resident memory depends on when garbage is collected.
  const added = ((SIZES[1] - SIZES[0]) * IAM_BYTES_PER_ENTITY_SET) / MIB;
  assert.ok(
    large - small < added / 2,
    `${added} MiB more data raised the peak from ${small} to ${large} MiB`,
  );
});
