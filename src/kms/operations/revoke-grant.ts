import { notFound } from '../errors.ts';
import { onKey } from '../operation.ts';
import { throwDryRunSucceeded } from './shared/key-use.ts';

/** Revokes a grant, with effect from the next call. Source: KMS API reference, "RevokeGrant". */
export const revokeGrant = onKey('RevokeGrant', {
  key: 'KeyId',
  forms: 'id-or-arn',
  state: 'any',
  readOnly: false,
  audit: ['KeyId', 'GrantId', 'DryRun'],
  async run({ GrantId, DryRun }, call, key, kms) {
    const grant = await kms.grants.find(key.value, key.value.id, GrantId);
    if (grant === undefined) throw notFound(`Grant ID ${GrantId} not found`);
    if (DryRun === true) throwDryRunSucceeded();
    call.record.additionalEventData = { grantId: GrantId };
    await call.commit(await kms.grants.drop(key, grant));
  },
});
