/** S3 Control acts only on the resources of the caller's own account. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { FIRST_ACCOUNT } from '../../src/base/ids.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { policyOf, succeeded } from '../support/any-service.ts';
import { startServer } from '../support/server.ts';
import { expectRefusal, s3Caller } from './s3-raw.ts';

const server = await startServer();
after(() => server.stop());
const s3 = s3Caller(server);

test("S3 Control refuses another account's bucket, even if the bucket policy allows the call", async () => {
  const { AccountId: otherAccount, AccessKey } = await callOperator(server.data, 'CreateAccount', {
    Name: 'other',
  });
  const { AccessKeyId, SecretAccessKey } = AccessKey ?? assert.fail();
  const other = { credentials: { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey } };
  succeeded(await s3('PUT', '/tagged'));
  const allowed = { Effect: 'Allow', Principal: { AWS: otherAccount }, Action: 's3:*' };
  const policy = policyOf({ ...allowed, Resource: 'arn:aws:s3:::tagged' });
  succeeded(await s3('PUT', '/tagged?policy', { body: policy }));
  succeeded(await s3('GET', '/tagged', other));
  const path = '/v20180820/tags/arn%3Aaws%3As3%3A%3A%3Atagged';
  const tags = '<Tags><Tag><Key>a</Key><Value>b</Value></Tag></Tags>';
  for (const [method, query, body] of [
    ['POST', '', `<TagResourceRequest>${tags}</TagResourceRequest>`],
    ['GET', '', ''],
    ['DELETE', '?tagKeys=a', ''],
  ] as const) {
    const naming = (account: string) => ({ body, headers: { 'x-amz-account-id': account } });
    for (const account of [otherAccount, FIRST_ACCOUNT])
      await expectRefusal(s3, [403, 'AccessDenied'], method, path + query, { ...other, ...naming(account) });
    succeeded(await s3(method, path + query, naming(FIRST_ACCOUNT)));
  }
});
