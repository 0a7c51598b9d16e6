/** The tagging API with the AWS SDK for JavaScript, which speaks Smithy RPC v2 CBOR to it. */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { CreateKeyCommand, type KMSClient, PutKeyPolicyCommand } from '@aws-sdk/client-kms';
import {
  GetResourcesCommand,
  type GetResourcesCommandInput,
  GetTagKeysCommand,
  GetTagValuesCommand,
  type GetTagValuesCommandOutput,
  paginateGetResources,
  ResourceGroupsTaggingAPIClient,
  TagResourcesCommand,
  UntagResourcesCommand,
} from '@aws-sdk/client-resource-groups-tagging-api';
import {
  CreateBucketCommand,
  GetBucketTaggingCommand,
  PutBucketPolicyCommand,
  PutBucketTaggingCommand,
  S3Client,
} from '@aws-sdk/client-s3';
import { FairQueue } from '../../src/base/scheduling/fair-queue.ts';
import { buildService } from '../../src/platform/service/build.ts';
import { distinctTagsCache } from '../../src/tagging/distinct-tags.ts';
import { taggingService } from '../../src/tagging/index.ts';
import type { ResourceSource } from '../../src/tagging/tagging.ts';
import { newCall } from '../support/calls.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { kmsClient, readCredentials } from '../system/clients/environment.ts';
import { credentialsIn, query } from '../system/clients/query.ts';

// Subjects: src/kms/ src/s3/

let server: TestServer;
let tagging: ResourceGroupsTaggingAPIClient;
let kms: KMSClient;
let s3: S3Client;
const BUCKET = 'arn:aws:s3:::tagged';
const keys: string[] = [];

before(async () => {
  server = await startServer();
  const credentials = readCredentials(server.credentialsFile);
  const options = { endpoint: server.endpoint, region: 'us-east-1', credentials, maxAttempts: 1 };
  tagging = new ResourceGroupsTaggingAPIClient(options);
  kms = kmsClient(server);
  s3 = new S3Client({ ...options, forcePathStyle: true });
  for (const team of ['a', 'b', 'b', undefined]) {
    const Tags = team === undefined ? [] : [{ TagKey: 'team', TagValue: team }];
    const { KeyMetadata } = await kms.send(new CreateKeyCommand({ Tags }));
    keys.push(KeyMetadata?.Arn ?? '');
  }
  await s3.send(new CreateBucketCommand({ Bucket: 'tagged' }));
  const TagSet = [{ Key: 'cost', Value: '1' }];
  await s3.send(new PutBucketTaggingCommand({ Bucket: 'tagged', Tagging: { TagSet } }));
});
after(() => server.stop());

const found = async (input: GetResourcesCommandInput) => {
  const { ResourceTagMappingList = [] } = await tagging.send(new GetResourcesCommand(input));
  return ResourceTagMappingList.map(({ ResourceARN }) => ResourceARN);
};

test('tagging keys and buckets preserves their other tags', async () => {
  const all = [...keys, BUCKET, 'arn:aws:sqs:us-east-1:000000000000:queue'];
  const { FailedResourcesMap: failed = {} } = await tagging.send(
    new TagResourcesCommand({ ResourceARNList: all, Tags: { env: 'test', old: '' } }),
  );
  assert.deepEqual(
    Object.entries(failed).map(([arn, { ErrorCode }]) => [arn, ErrorCode]),
    [[all.at(-1), 'InvalidParameterException']],
  );
  await tagging.send(new UntagResourcesCommand({ ResourceARNList: [BUCKET, ...keys], TagKeys: ['old'] }));
  const { TagSet } = await s3.send(new GetBucketTaggingCommand({ Bucket: 'tagged' }));
  assert.deepEqual(TagSet, [
    { Key: 'cost', Value: '1' },
    { Key: 'env', Value: 'test' },
  ]);
});

test('tagged resources are found by tags, types and ARNs, in pages', async () => {
  const teams = await found({ TagFilters: [{ Key: 'team', Values: ['b', 'c'] }, { Key: 'env' }] });
  assert.deepEqual(teams.toSorted(), keys.slice(1, 3).toSorted());
  assert.deepEqual(await found({ ResourceTypeFilters: ['s3', 'ec2:instance'] }), [BUCKET]);
  assert.deepEqual(await found({ ResourceARNList: [BUCKET, `${BUCKET}-not`] }), [BUCKET]);
  const seen: unknown[] = [];
  for await (const page of paginateGetResources({ client: tagging, pageSize: 2 }, {}))
    seen.push(...(page.ResourceTagMappingList ?? []).map(({ ResourceARN }) => ResourceARN));
  assert.deepEqual(seen.toSorted(), [...keys, BUCKET].toSorted());
  const both = { ResourceARNList: [BUCKET], ResourceTypeFilters: ['s3'] };
  await assert.rejects(found(both), { name: 'InvalidParameterException' });
  await assert.rejects(found({ PaginationToken: 'x' }), { name: 'InvalidParameterException' });
});

test('tag keys are listed without duplicates, as are the values of a key', async () => {
  assert.deepEqual((await tagging.send(new GetTagKeysCommand({}))).TagKeys, ['cost', 'env', 'team']);
  assert.deepEqual((await tagging.send(new GetTagValuesCommand({ Key: 'team' }))).TagValues, ['a', 'b']);
});

test('paging through a long list does not rescan it for every page', async () => {
  const tags = Array.from(
    { length: 5_300 },
    (_, i) => `value-${String((i * 7919) % 5_300).padStart(5, '0')}`,
  );
  let scans = 0;
  const source: ResourceSource = {
    type: 'test:thing',
    async list(_, after = '-1', limit) {
      if (after === '-1') scans += 1;
      const from = Number(after) + 1;
      return tags
        .slice(from, from + limit)
        .map((Name, i) => ({ id: String(from + i), arn: '', tags: { Name } }));
    },
    named: () => undefined,
  };
  const service = buildService(taggingService, {
    sources: [source],
    searches: new FairQueue(1),
    distinctTags: distinctTagsCache(),
  });
  const getTagValues = service.operations.get('GetTagValues');
  const seen: string[] = [];
  let PaginationToken = '';
  do {
    const input = { Key: 'Name', PaginationToken };
    const call = newCall<unknown>({ time: 0 });
    const page = (await getTagValues?.run(input, call, () => null)) as GetTagValuesCommandOutput;
    seen.push(...(page.TagValues ?? []));
    PaginationToken = page.PaginationToken ?? '';
  } while (PaginationToken !== '');
  assert.deepEqual(seen, tags.toSorted());
  assert.equal(scans, 2);
});

test('tagging requires permission on the resource itself', async () => {
  const [first = ''] = keys;
  const deny = { Effect: 'Deny', Principal: '*', Action: 'kms:TagResource', Resource: '*' };
  const allow = { Effect: 'Allow', Principal: { AWS: first.split(':')[4] }, Action: 'kms:*', Resource: '*' };
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement: [allow, deny] });
  await kms.send(new PutKeyPolicyCommand({ KeyId: first, Policy }));
  const { FailedResourcesMap: failed = {} } = await tagging.send(
    new TagResourcesCommand({ ResourceARNList: keys.slice(0, 2), Tags: { late: 'x' } }),
  );
  assert.deepEqual(Object.keys(failed), [first]);
  assert.equal(failed[first]?.ErrorCode, 'AccessDeniedException');
});

test('a policy can check which tags are removed from a bucket', async () => {
  const Statement = {
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:PutBucketTagging',
    Resource: BUCKET,
    Condition: { 'ForAnyValue:StringEquals': { 'aws:TagKeys': 'cost' } },
  };
  await s3.send(new PutBucketPolicyCommand({ Bucket: 'tagged', Policy: JSON.stringify({ Statement }) }));
  const remove = async (name: string) => {
    const input = { ResourceARNList: [BUCKET], TagKeys: [name] };
    const { FailedResourcesMap: failed } = await tagging.send(new UntagResourcesCommand(input));
    return failed?.[BUCKET]?.ErrorCode;
  };
  assert.equal(await remove('env'), undefined);
  assert.match((await remove('cost')) ?? '', /^AccessDenied/);
});

test('a bucket policy that requires TLS also binds the tagging API', async () => {
  const Condition = { Bool: { 'aws:SecureTransport': 'false' } };
  const Resource = 'arn:aws:s3:::tls-only';
  const Statement = { Effect: 'Deny', Principal: '*', Action: 's3:*', Resource, Condition };
  await s3.send(new CreateBucketCommand({ Bucket: 'tls-only' }));
  await s3.send(new PutBucketPolicyCommand({ Bucket: 'tls-only', Policy: JSON.stringify({ Statement }) }));
  const { FailedResourcesMap: failed } = await tagging.send(
    new TagResourcesCommand({ ResourceARNList: [Resource], Tags: { a: 'b' } }),
  );
  assert.match(failed?.[Resource]?.ErrorCode ?? '', /^AccessDenied/);
});

test('each operation needs its own permission', async () => {
  const iam = (action: string, input = {}) =>
    query(server, readCredentials(server.credentialsFile), 'iam', action, { UserName: 'clerk', ...input });
  await iam('CreateUser');
  const credentials = credentialsIn(await iam('CreateAccessKey'));
  const clerk = new ResourceGroupsTaggingAPIClient({
    endpoint: server.endpoint,
    region: 'us-east-1',
    credentials,
  });
  const ResourceARNList = [BUCKET];
  const calls = {
    GetResources: () => clerk.send(new GetResourcesCommand({})),
    GetTagKeys: () => clerk.send(new GetTagKeysCommand({})),
    GetTagValues: () => clerk.send(new GetTagValuesCommand({ Key: 'team' })),
    TagResources: () => clerk.send(new TagResourcesCommand({ ResourceARNList, Tags: { a: 'b' } })),
    UntagResources: () => clerk.send(new UntagResourcesCommand({ ResourceARNList, TagKeys: ['a'] })),
  };
  const allow = (actions: object) => {
    const Statement = { Effect: 'Allow', Resource: '*', ...actions };
    return iam('PutUserPolicy', {
      PolicyName: 'p',
      PolicyDocument: JSON.stringify({ Version: '2012-10-17', Statement }),
    });
  };
  for (const [name, call] of Object.entries(calls)) {
    await allow({ NotAction: `tag:${name}` });
    await assert.rejects(call, { name: 'AccessDeniedException' }, name);
    await allow({ Action: `tag:${name}` });
    await call();
  }
});
