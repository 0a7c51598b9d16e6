/** A gateway in front of either side of a migration answers in place of the server. */
import assert from 'node:assert/strict';
import type { IncomingMessage } from 'node:http';
import { type TestContext, test } from 'node:test';
import { IAM } from '@aws-sdk/client-iam';
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { SdkHandler } from '../../../src/aws-profiles/sdk/handler.ts';
import * as kms from '../../../src/base/aws/shapes/kms.ts';
import { DIRECT } from '../../../src/base/net/outgoing.ts';
import { ApiClient } from '../../../src/cli/client/api-client.ts';
import {
  BucketConnection,
  type ReadRequest,
  type WriteRequest,
} from '../../../src/migration/copier/objects/connection.ts';
import { GATEWAY_FAULTS, type GatewayFault, startFaultyProxy } from '../../support/faulty-proxy.ts';
import { newAccount, servers, signIn } from './two-accounts.ts';

const region = 'us-east-1';

async function startGateway(t: TestContext, { endpoint }: { readonly endpoint: string }) {
  const gateway = await startFaultyProxy(endpoint);
  gateway.choose = () => undefined;
  t.after(() => gateway.stop());
  return gateway;
}

test('no client takes the reply of a gateway for a result or for an error of the server', async (t) => {
  const gateway = await startGateway(t, servers[0]);
  const credentials = { accessKeyId: 'id', secretAccessKey: 'secret' };
  const url = new URL(gateway.endpoint);
  const requestHandler = new SdkHandler(DIRECT, 60_000);
  const sdk = { endpoint: gateway.endpoint, region, credentials, requestHandler, maxAttempts: 1 };
  const s3 = new S3({ ...sdk, forcePathStyle: true });
  const api = new ApiClient({ endpoint: url, region, credentials, ca: undefined });
  const endpoint = { url, region, ca: undefined, credentials: async () => credentials };
  const bucket = new BucketConnection<ReadRequest | WriteRequest>('source', endpoint, 'any', t.signal);
  t.mock.method(bucket, 'retry', (attempt: () => Promise<unknown>) => attempt());
  const calls: readonly (() => Promise<unknown>)[] = [
    () => s3.listBuckets(),
    () => s3.getBucketVersioning({ Bucket: 'any' }),
    () => s3.deleteBucketPolicy({ Bucket: 'any' }),
    () => new IAM(sdk).listOpenIDConnectProviders(),
    () => new KMS(sdk).listKeys(),
    () => api.call(kms, 'DisableKey', { KeyId: 'any' }),
    () => api.s3({ method: 'HEAD', bucket: 'any' }),
    () => bucket.open({ method: 'GET', key: 'a' }),
    () => bucket.open({ method: 'HEAD', key: 'a' }),
    () => bucket.fetch({ method: 'GET', query: { 'object-lock': '' } }),
    () => bucket.fetchSubresource({ method: 'GET', key: 'a', query: { tagging: '' } }),
    () => bucket.call({ method: 'PUT', key: 'a', body: Buffer.from('a') }),
    () => bucket.call({ method: 'DELETE', key: 'a' }),
    () => bucket.call({ method: 'POST', key: 'a', query: { uploadId: '1' } }),
  ];
  for (const fault of GATEWAY_FAULTS) {
    gateway.choose = () => fault;
    // A write can fail after status 200, and then reports the code of the error document.
    const expected = fault === 'error-with-200' ? /gateway|InternalError/ : /gateway/;
    for (const call of calls) await assert.rejects(call(), expected, `${fault}: ${call}`);
  }
});

test('a page that is served from a bucket is not the requested version', async (t) => {
  const gateway = await startGateway(t, servers[0]);
  gateway.choose = () => 'page-from-bucket';
  const credentials = async () => ({ accessKeyId: 'id', secretAccessKey: 'secret' });
  const endpoint = { url: new URL(gateway.endpoint), region, ca: undefined, credentials };
  const bucket = new BucketConnection('source', endpoint, 'any', t.signal);
  t.after(() => bucket.close());
  const headers = { 'if-match': `"${'1'.repeat(32)}"` };
  for (const method of ['GET', 'HEAD'] as const)
    for (const address of [
      { headers },
      { headers, query: { versionId: 'null' } },
      { query: { versionId: 'v' } },
    ])
      await assert.rejects(bucket.open({ method, key: 'a', ...address }), /gateway/);
});

test("a tenant's text in a result does not make the result an error", async () => {
  const { from } = await newAccount('200000000032');
  const Tags = [{ TagKey: '__type', TagValue: '__type' }];
  const KeyId = (await from.kms.createKey({ Tags })).KeyMetadata?.KeyId;
  const { credentials } = from.kms.config;
  const requestHandler = new SdkHandler(DIRECT, 60_000);
  const client = new KMS({ endpoint: servers[0].endpoint, region, credentials, requestHandler });
  assert.deepEqual((await client.listResourceTags({ KeyId })).Tags, Tags);
});

test('a copy neither skips nor deletes objects because of a gateway', async (t) => {
  const id = '200000000031';
  const { from, to, migrate } = await newAccount(id);
  const [source, destination] = [await startGateway(t, servers[0]), await startGateway(t, servers[1])];
  for (const [gateway, side, name] of [
    [source, from, 'old'],
    [destination, to, 'new'],
  ] as const) {
    const { accessKeyId, secretAccessKey } = await side.s3.config.credentials();
    signIn(gateway, name, { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey });
  }
  const line = `s3://behind-gateway s3://behind-gateway --source-profile old --profile new --endpoint-url ${destination.endpoint} --delete --yes`;
  const object = { Bucket: 'behind-gateway', Key: 'a' };
  for (const { s3 } of [from, to]) await s3.createBucket({ Bucket: object.Bucket });
  await from.s3.putObject({ ...object, Body: 'content', Tagging: 'kept=yes' });
  const firstOf = (fault: GatewayFault, matches: (request: IncomingMessage) => unknown) => {
    const seen = new Set<string>();
    return (request: IncomingMessage) =>
      matches(request) && seen.size < seen.add(`${request.method} ${request.url}`).size ? fault : undefined;
  };
  source.choose = firstOf('not-found', ({ url }) => url !== '/');
  destination.choose = firstOf('page', ({ url }) => url !== '/');
  await migrate(0, line);
  assert.equal(await (await to.s3.getObject(object)).Body?.transformToString(), 'content');
  assert.deepEqual((await to.s3.getObjectTagging(object)).TagSet, [{ Key: 'kept', Value: 'yes' }]);
});
