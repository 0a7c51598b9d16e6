/** The Regions for which clients sign their requests, including placeholders such as `auto`. */
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { after, describe, test } from 'node:test';
import { policyOf, succeeded } from '../support/any-service.ts';
import { startServer } from '../support/server.ts';
import { readCredentials } from '../system/clients/environment.ts';
import { expectRefusal, type Refused, s3Caller } from './s3-raw.ts';

const server = await startServer();
after(() => server.stop());
const s3 = s3Caller(server);
const refused: Refused = (...request) => expectRefusal(s3, ...request);
succeeded(await s3('PUT', '/bucket'));
succeeded(await s3('PUT', '/bucket/key', { body: 'hello' }));

describe('a Region', () => {
  test('that does not exist is refused with the correct Region, as s3cmd requires', async () => {
    const text = await refused([400, 'AuthorizationHeaderMalformed'], 'GET', '/bucket', { region: 'US' });
    assert.match(text, /<Region>us-east-1<\/Region>/);
  });

  test('may have the name that other self-hosted servers give it', async () => {
    for (const region of ['auto', 'garage', 'minio', 'default']) {
      const body = `<CreateBucketConfiguration><LocationConstraint>${region}</LocationConstraint></CreateBucketConfiguration>`;
      assert.equal((await s3('PUT', `/made-by-${region}`, { region, body })).status, 200, region);
      assert.equal((await s3('GET', '/bucket/key', { region })).text, 'hello', region);
    }
    const body =
      '<CreateBucketConfiguration><LocationConstraint>mars</LocationConstraint></CreateBucketConfiguration>';
    await refused([400, 'InvalidLocationConstraint'], 'PUT', '/made-on-mars', { body });
    await refused([400, 'IllegalLocationConstraintException'], 'PUT', '/made-on-mars', {
      body,
      region: 'eu-west-1',
    });
  });

  test('that is a placeholder stands for the Region of the bucket, also in policies and for KMS', async () => {
    const region = 'auto';
    succeeded(await s3('GET', '/', { region }));
    succeeded(await s3('PUT', '/frankfurt', { region: 'eu-central-1' }));
    const headers = { 'x-amz-server-side-encryption': 'aws:kms' };
    const stored = await s3('PUT', '/frankfurt/key', { region, headers, body: 'hello' });
    assert.match(`${stored.headers['x-amz-server-side-encryption-aws-kms-key-id']}`, /:eu-central-1:/);
    for (const [denied, status] of [
      ['us-east-1', 200],
      ['eu-central-1', 403],
    ] as const) {
      const body = policyOf({
        Effect: 'Deny',
        Principal: '*',
        Action: 's3:GetObject',
        Resource: 'arn:aws:s3:::frankfurt/*',
        Condition: { StringEquals: { 'aws:RequestedRegion': denied } },
      });
      succeeded(await s3('PUT', '/frankfurt?policy', { region, body }));
      assert.equal((await s3('GET', '/frankfurt/key', { region })).status, status);
    }
    await refused([400, 'AuthorizationHeaderMalformed'], 'GET', '/frankfurt', { region: 'us-east-1' });
  });

  test('may be a placeholder in a form', async () => {
    succeeded(await s3('PUT', '/forms', { region: 'eu-central-1' }));
    const { accessKeyId, secretAccessKey } = readCredentials(server.credentialsFile);
    const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
    const scope = [time.slice(0, 8), 'auto', 's3', 'aws4_request'];
    const fields = Object.entries({
      key: 'a',
      'x-amz-algorithm': 'AWS4-HMAC-SHA256',
      'x-amz-credential': [accessKeyId, ...scope].join('/'),
      'x-amz-date': time,
    });
    const conditions = [{ bucket: 'forms' }, ...fields.map(([name, value]) => ({ [name]: value }))];
    const policy = btoa(JSON.stringify({ expiration: new Date(Date.now() + 3_600_000), conditions }));
    const signature = [...scope, policy].reduce(
      (key, text) => createHmac('sha256', key).update(text).digest(),
      Buffer.from(`AWS4${secretAccessKey}`),
    );
    const body = new FormData();
    for (const [name, value] of fields) body.set(name, value);
    body.set('policy', policy);
    body.set('x-amz-signature', signature.toString('hex'));
    body.set('file', new Blob(['hello']));
    assert.equal((await fetch(`${server.endpoint}/forms`, { method: 'POST', body })).status, 204);
  });
});
