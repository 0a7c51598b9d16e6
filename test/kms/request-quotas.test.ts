import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import type { KeyRecord } from '../../src/kms/model/key.ts';
import { RequestQuotas } from '../../src/kms/requests/request-quotas.ts';
import { newCall } from '../support/calls.ts';
import { OTHER_ACCOUNT, startKms, type TestKms } from '../support/kms.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';

await fileNeedsOneServer('expects one quota, and each node has its own');
let kms: TestKms;
let isOn = false;
before(async () => {
  kms = await startKms({ limitsRequests: () => isOn });
});
after(() => kms.stop());

test("with AWS's quotas, requests over the per-second limit are throttled separately for each kind", async () => {
  const { KeyMetadata } = await kms.call('CreateKey');
  const { KeyId } = KeyMetadata;
  const describe = () => kms.call('UpdateKeyDescription', { KeyId, Description: 'x' });
  for (let i = 0; i < 8; i += 1) await describe();
  isOn = true;
  for (let i = 0; i < 5; i += 1) await describe();
  const { code, message } = await kms.error('UpdateKeyDescription', { KeyId, Description: 'x' });
  assert.equal(code, 'ThrottlingException');
  assert.equal(
    message,
    'You have exceeded the rate at which you may call KMS. Reduce the frequency of your calls.',
  );
  await kms.call('DescribeKey', { KeyId });
  await kms.call('CreateKey', {}, { account: OTHER_ACCOUNT });
  kms.clock.time += 200;
  await describe();
  assert.equal((await kms.error('UpdateKeyDescription', { KeyId, Description: 'x' })).code, code);

  const pair = { KeyId, KeyPairSpec: 'RSA_4096', DryRun: true };
  assert.equal((await kms.error('GenerateDataKeyPair', pair)).code, 'DryRunOperationException');
  assert.equal((await kms.error('GenerateDataKeyPairWithoutPlaintext', pair)).code, code);
});

test('RSA keys share a quota of 1,000 calls a second, which other kinds of keys do not use', () => {
  const quotas = new RequestQuotas(() => true);
  const count = (keySpec: KeyRecord['keySpec']) =>
    quotas.count(newCall({ operation: 'Decrypt', account: OTHER_ACCOUNT, time: 0 }), { keySpec }, undefined);
  for (let i = 0; i < 1000; i += 1) count('RSA_2048');
  assert.throws(() => count('RSA_4096'), { code: 'ThrottlingException' });
  count('SYMMETRIC_DEFAULT');
});
