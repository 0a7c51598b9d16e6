/**
 * What is accepted is read back. Tools such as Terraform compare what they wrote with what they read, and
 * plan a change for ever if a member is dropped. The members come from the models: each is written, and must
 * then be returned, unless settings.ts says that it is refused or why it is not returned.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { S3, S3ServiceException } from '@aws-sdk/client-s3';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import type { Shape } from '../../../src/base/aws/shape.ts';
import { services } from '../../../src/service-registry/index.ts';
import { ec2Samples } from '../../ebs/samples.ts';
import { cloudHsmSamples, iamSamples } from '../../platform/auth/sample-requests.ts';
import { anyCaller, element, succeeded } from '../../support/any-service.ts';
import { allowUnencrypted } from '../../support/ebs.ts';
import { startServer } from '../../support/server.ts';
import { readCredentials } from '../../system/clients/environment.ts';
import {
  type Input,
  type Leaf,
  leavesOf,
  leavesOfText,
  membersOf,
  s3Input,
  valuesOf,
  withMember,
} from './members.ts';
import type { Setting } from './setting.ts';
import { NOT_TRIED, settingsOf } from './settings.ts';

const SETS = /^(?:Put|Update|Modify|Set|Enable|Tag|Change|Create|Copy|Replicate)/;
/** These members describe the request, and not the setting. */
const OF_REQUEST =
  /^(?:DryRun|BypassPolicyLockoutSafetyCheck|ChecksumAlgorithm|ContentMD5|ExpectedBucketOwner|RequestPayer)$/;

const server = await startServer();
const call = anyCaller(server);
const s3 = new S3({
  endpoint: server.endpoint,
  region: 'us-east-1',
  forcePathStyle: true,
  maxAttempts: 1,
  credentials: readCredentials(server.credentialsFile),
});
after(async () => {
  s3.destroy();
  await server.stop();
});

const json = async (action: string, input?: object) =>
  JSON.parse(succeeded(await call(action, input)) || '{}');
const samples = [
  ...(await iamSamples(call)),
  ...(await ec2Samples(call)),
  ...(await cloudHsmSamples(call, server)),
];
const sampled = (member: string) => String(samples.find(({ input }) => input?.[member])?.input?.[member]);
const KeyId = (await json('kms:CreateKey', { MultiRegion: true })).KeyMetadata.Arn;
await json('kms:ReplicateKey', { KeyId, ReplicaRegion: 'eu-west-1' });
await json('kms:CreateAlias', {
  AliasName: 'alias/old',
  TargetKeyId: (await json('kms:CreateKey')).KeyMetadata.Arn,
});
await json('xks:CreateProxy', { Name: 'sample' });
succeeded(await call('iam:CreateUser', { UserName: 'old' }));
succeeded(await call('iam:CreateGroup', { GroupName: 'old' }));
await s3.createBucket({ Bucket: 'settings', ObjectLockEnabledForBucket: true });
await s3.putObject({ Bucket: 'settings', Key: 'a', Body: 'a' });
await allowUnencrypted(call);
const volume = succeeded(await call('ec2:CreateVolume', { AvailabilityZone: 'us-east-1a', Size: 1 }));
const VolumeId = element(volume, 'volumeId');
const settings = settingsOf({
  KeyId,
  VolumeId,
  SnapshotId: element(succeeded(await call('ec2:CreateSnapshot', { VolumeId })), 'snapshotId'),
  ClusterId: sampled('ClusterId'),
  BackupId: sampled('BackupId'),
});
/** The values of the members that settings.ts gives as `@`. */
const late: Input = {
  AccessKeyId: sampled('AccessKeyId'),
  Recipient: await identityToRecipient(await generateIdentity()),
};

let count = 0;
function filled(value: unknown, name = ''): unknown {
  if (typeof value === 'string')
    return value === '@' ? late[name] : value.replace('#', () => String(++count));
  if (Array.isArray(value)) return value.map((each) => filled(each));
  if (typeof value !== 'object' || value === null || value instanceof Date) return value;
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, filled(inner, key)]));
}

/** Returns the members of the response, or the text of a refusal. */
async function send(service: string, name: string, input: Input): Promise<Leaf[] | string> {
  if (service !== 's3') {
    const { status, text } = await call(`${service}:${name}`, input);
    return status < 300 ? leavesOfText(text) : text;
  }
  try {
    return leavesOf(await Reflect.get(s3, name.charAt(0).toLowerCase() + name.slice(1)).call(s3, input));
  } catch (error) {
    if (error instanceof S3ServiceException) return error.message;
    throw error;
  }
}

function inputShape(service: string, name: string): Shape {
  if (service === 's3') return s3Input(name);
  const input = services.find((each) => each.name === service)?.model.operations[name]?.input;
  assert.ok(input !== undefined, name);
  return input;
}

/** Like AWS, the server returns some policies with other white space, and a list of one as a string. */
const policyLeaves = (text: string): string => leavesOf(JSON.parse(text)).sort().join('\n');
const isSame = (a: string, b: string): boolean =>
  a === b || (a.startsWith('{') && b.startsWith('{') && policyLeaves(a) === policyLeaves(b));

const lastOf = (path: string): string => path.split('.').at(-1) ?? '';

/** Returns the members of `written` that are not read back, apart from those that address the read. */
async function missing(service: string, setting: Setting, written: Input, response: readonly Leaf[]) {
  const known = { ...Object.fromEntries(response.map(([path, value]) => [lastOf(path), value])), ...written };
  const returned: Leaf[] = [];
  const address = new Set<string>();
  for (const name of setting.read.split(' ')) {
    const names = membersOf(inputShape(service, name)).map(([path]) => path);
    const addressing = Object.entries(known).filter(
      ([key]) => names.includes(key) && (key !== 'VersionId' || service !== 's3'),
    );
    const input = { ...Object.fromEntries(addressing), ...setting.by?.(written) };
    for (const key of Object.keys(input)) address.add(key);
    const leaves = await send(service, name, input);
    assert.ok(typeof leaves !== 'string', `${name}: ${leaves}`);
    returned.push(...leaves);
  }
  return leavesOf(written).filter(([path, value]) => {
    if (address.has(path) || OF_REQUEST.test(path) || path in (setting.unread ?? {})) return false;
    // S3 returns the document that it was given, but sometimes without its outer element.
    const name = setting.renamed?.[path] ?? (service === 's3' ? path.replace(/^\w+\./, '') : lastOf(path));
    const suffix = `.${name}`.toLowerCase();
    return !returned.some(([at, found]) => `.${at}`.toLowerCase().endsWith(suffix) && isSame(found, value));
  });
}

test('every operation that writes a setting is tried', () => {
  const writers = services.flatMap(({ name: service, operations }) =>
    operations.filter(({ name }) => SETS.test(name)).map(({ name }) => `${service}:${name}`),
  );
  assert.deepEqual(
    writers.filter((action) => !(action in settings || action in NOT_TRIED)),
    [],
  );
  assert.deepEqual(
    Object.keys(NOT_TRIED).filter((action) => !writers.includes(action)),
    [],
  );
});

test('the tags of a lifecycle filter keep their order, which Terraform waits for', async () => {
  const Bucket = 'settings';
  const Tags = ['z', '2', 'a', '1'].map((Key) => ({ Key, Value: 'v' }));
  const rule = { Status: 'Disabled', Filter: { And: { Tags } }, Expiration: { Days: 1 } } as const;
  await s3.putBucketLifecycleConfiguration({ Bucket, LifecycleConfiguration: { Rules: [rule] } });
  const { Rules } = await s3.getBucketLifecycleConfiguration({ Bucket });
  assert.deepEqual(Rules?.[0]?.Filter?.And?.Tags, Tags);
});

for (const [action, setting] of Object.entries(settings))
  test(`${action}: every accepted member is read back`, async () => {
    const [service = '', name = ''] = action.split(':');
    const shape = inputShape(service, name);
    const accepted = new Set<string>();
    const write = async (request: unknown, mustSucceed: boolean) => {
      const input = filled(request) as Input;
      const response = await send(service, name, input);
      if (typeof response === 'string') return assert.ok(!mustSucceed, response);
      for (const [path] of leavesOf(input)) accepted.add(path);
      assert.deepEqual(await missing(service, setting, input, response), []);
    };
    for (const request of setting.writes) await write(request, true);
    const accepts = services
      .find((each) => each.name === service)
      ?.operations.find((declaration) => declaration.name === name)?.accepts;
    const members = membersOf(shape).filter(
      ([path]) =>
        !OF_REQUEST.test(path) &&
        path !== 'VersionId' &&
        (accepts === 'all' || accepts?.includes(path.split('.')[0] ?? '')),
    );
    for (const [path, member] of members.filter(([each]) => !(each in (setting.unread ?? {})))) {
      const base = setting.writes.find((request) => leavesOf(request).some(([at]) => at === path));
      for (const value of valuesOf(member, base !== undefined))
        await write(withMember(shape, base ?? setting.writes[0], path.split('.'), value), false);
    }
    const untried = members
      .map(([path]) => path)
      .filter((path) => !accepted.has(path) && !(path in (setting.unread ?? {})));
    assert.deepEqual(
      untried.filter((path) => !setting.refused?.test(path)),
      [],
    );
  });
