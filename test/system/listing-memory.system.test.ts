/**
 * The memory that listings take does not grow with an account's data. The test fills an account with entities
 * of the largest accepted size, and calls each listing operation many times at once, at two sizes of the
 * account.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { effects as cloudhsm } from '../../src/cloudhsm/effects.ts';
import { effects as ec2 } from '../../src/ebs/effects.ts';
import { effects as iam } from '../../src/iam/effects.ts';
import { effects as kms } from '../../src/kms/effects.ts';
import { s3Caller } from '../s3/s3-raw.ts';
import { anyCaller, element, succeeded } from '../support/any-service.ts';
import { createBackoff } from '../support/polling.ts';
import { skipFile } from '../support/programs.ts';
import { startProcess, type TestServer } from '../support/server.ts';

// Subjects: src/iam/ src/kms/operations/list- src/kms/responses/ src/ebs/rules/listing
// Subjects: src/cloudhsm/operations/ src/s3/operations/list- src/tagging/ src/base/aws/paging
await skipFile(process.platform !== 'linux' && 'needs /proc');

/** The numbers of entities of each kind. The smaller one already fills the server's cache of IAM entities. */
const SIZES = [25, 100] as const;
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
    for (const wait = createBackoff(); ; await wait()) {
      const reply = await any(action, input);
      if (!/CREATE_IN_PROGRESS\.|which is the limit/.test(reply.text)) return succeeded(reply);
    }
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

/** Returns the peak resident memory of the API process, which is the supervisor's largest child, in MiB. */
function peakOf({ pid }: TestServer): number {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ');
  const peaks = children.map((child) =>
    /^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${child}/status`, 'utf8')),
  );
  return Math.round(Math.max(...peaks.map((found) => Number(found?.[1]))) / 1024);
}

test('the peak memory of all listings does not grow with the account', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-listings-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const ids: Ids = {};
  let entities = 0;

  /** Each step has a new process, so that its peak is its own. */
  async function withServer<T>(work: (client: Client, server: TestServer) => Promise<T>): Promise<T> {
    const server = await startProcess({ data: join(folder, 'data') });
    return work(clientOf(server), server).finally(() => server.stop());
  }

  async function fill(client: Client, size: number): Promise<void> {
    for (; entities < size; entities++) {
      const name = `entity-${entities}`;
      await Promise.all([
        addIamEntities(client, name),
        addKey(client, name, ids),
        addBucket(client, name, ids),
        addVolume(client, ids),
        addCluster(client, ids),
      ]);
    }
  }

  async function listAll({ call, s3 }: Client, server: TestServer): Promise<number> {
    const idle = peakOf(server);
    const listings = [
      ...listingsOf(ids)
        .entries()
        .map(([action, input]) => [action, () => call(action, input)] as const),
      ...s3ListingsOf(ids).map((path) => [path, () => s3('GET', path)] as const),
    ];
    let [peak, costliest] = [idle, ''];
    for (const [name, list] of listings) {
      await Promise.all(Array.from({ length: AT_ONCE }, async () => void (await list())));
      if (peakOf(server) > peak) [peak, costliest] = [peakOf(server), name];
    }
    t.diagnostic(
      `${entities} entities of each kind, ${listings.length} listings: ${idle} MiB idle, ${peak} MiB at the peak, in ${costliest}`,
    );
    return peak;
  }

  const [small = 0, large = 0] = await Array.fromAsync(SIZES, async (size) => {
    await withServer((client) => fill(client, size));
    return withServer(listAll);
  });
  // A call that holds the account's entities needs at least their size. Garbage collection varies by less.
  const added = ((SIZES[1] - SIZES[0]) * IAM_BYTES_PER_ENTITY_SET) / MIB;
  assert.ok(large - small < added, `${added} MiB more data raised the peak from ${small} to ${large} MiB`);
});
