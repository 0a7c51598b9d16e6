import assert from 'node:assert/strict';
import { test } from 'node:test';
import { putKey } from '../../src/services/kms/change.ts';
import { keyTable, upgradeEbsKey } from '../../src/services/kms/index.ts';
import { ACCOUNT, REGION, startKms } from '../support/kms.ts';

test('an aws/ebs key from before volumes gains kms:CreateGrant, and a customer key with its policy does not', async (t) => {
  const kms = await startKms();
  t.after(() => kms.stop());
  const policyOf = async (KeyId: string): Promise<string> =>
    (await kms.call('GetKeyPolicy', { KeyId })).Policy;
  const managed = (await kms.call('DescribeKey', { KeyId: 'alias/aws/ebs' })).KeyMetadata;
  const current = await policyOf(managed.Arn);
  const old = current.replace('auto-ebs-2', 'auto-ebs-1').replace(/,\s*"kms:CreateGrant"/, '');
  assert.doesNotMatch(old, /CreateGrant/);
  const own = (await kms.call('CreateKey')).KeyMetadata;
  for (const { KeyId, Arn } of [managed, own]) {
    const stored = await kms.rows.get(keyTable, `${ACCOUNT}/${REGION}/${KeyId}`);
    await kms.rows.commit(putKey(stored ?? assert.fail(), { policy: old }));
    await Promise.all([upgradeEbsKey(Arn, kms.kms), upgradeEbsKey(Arn, kms.kms)]);
  }
  assert.deepEqual([await policyOf(managed.Arn), await policyOf(own.Arn)], [current, old]);
  assert.equal((await kms.events()).filter(({ envelope }) => envelope.name === 'PutKeyPolicy').length, 1);
});
