import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { assertDefined, parseRegion } from '../../src/core/ids.ts';
import { putKey } from '../../src/services/kms/change.ts';
import { policyOf } from '../support/any-service.ts';
import { ACCOUNT, REGION, startKms, type TestKms } from '../support/kms.ts';

let kms: TestKms;
let isEnforced = true;
before(async () => {
  kms = await startKms({ bindsRoot: () => isEnforced });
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

test('such a policy is still evaluated if an earlier version stored it', async () => {
  const { KeyId } = (await kms.call('CreateKey')).KeyMetadata;
  const key = await kms.kms.keys.get(
    { account: ACCOUNT, region: assertDefined(parseRegion(REGION), 'Region') },
    KeyId,
  );
  await kms.rows.commit(
    putKey(assertDefined(key, 'key'), { policy: forAllValues('kms:EncryptionContext:team') }),
  );
  const input = (team: string) => ({ KeyId, Plaintext: Buffer.from('x'), EncryptionContext: { team } });
  await kms.call('Encrypt', input('a'));
  assert.equal((await kms.error('Encrypt', input('b'))).code, 'AccessDeniedException');
});

test('a root user cannot lock itself out before policies are enforced for root users', async (t) => {
  isEnforced = false;
  t.after(() => {
    isEnforced = true;
  });
  const Policy = policyOf({ Effect: 'Allow', Principal: '*', Action: 'kms:Encrypt', Resource: '*' });
  assert.equal((await kms.error('CreateKey', { Policy })).code, 'MalformedPolicyDocumentException');
});
