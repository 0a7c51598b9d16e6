import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { policyOf } from '../support/any-service.ts';
import { ACCOUNT, startKms, type TestKms } from '../support/kms.ts';

let kms: TestKms;
before(async () => {
  kms = await startKms();
});
after(() => kms.stop());

const forAllValues = (key: string): string =>
  policyOf({
    Effect: 'Allow',
    Principal: { AWS: ACCOUNT },
    Action: 'kms:*',
    Resource: '*',
    Condition: { 'ForAllValues:StringEquals': { [key]: 'a' } },
  });

test('a new key policy cannot use ForAllValues on one encryption context value or tag', async () => {
  const { KeyId } = (await kms.call('CreateKey', { Policy: forAllValues('kms:EncryptionContextKeys') }))
    .KeyMetadata;
  for (const key of ['kms:EncryptionContext:team', 'AWS:requesttag/team']) {
    const input = { Policy: forAllValues(key), BypassPolicyLockoutSafetyCheck: true };
    for (const error of [
      await kms.error('CreateKey', input),
      await kms.error('PutKeyPolicy', { KeyId, ...input }),
    ]) {
      assert.equal(error.code, 'MalformedPolicyDocumentException');
      assert.match(error.wireMessage ?? '', /^OverlyPermissiveCondition/);
    }
  }
});

test('a root user cannot lock itself out', async () => {
  const Policy = policyOf({ Effect: 'Allow', Principal: '*', Action: 'kms:Encrypt', Resource: '*' });
  assert.equal((await kms.error('CreateKey', { Policy })).code, 'MalformedPolicyDocumentException');
});
