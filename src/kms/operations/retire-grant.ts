import type { GrantMatch } from '@lockholm/base/aws/call';
import { deniedOrMissing } from '@lockholm/base/errors';
import type { Stored } from '@lockholm/platform/database/rows-contract';
import type { KmsCall } from '../dependencies.ts';
import { validationError } from '../errors.ts';
import type { GrantRecord } from '../model/grants.ts';
import { arnOf } from '../model/key.ts';
import { type StoredKey, UNNAMED_KEY } from '../model/key-lookup.ts';
import { custom } from '../operation.ts';
import { parseGrantName, parseGrantToken } from './shared/grant-validation.ts';
import { throwDryRunSucceeded } from './shared/key-use.ts';

interface Found {
  readonly key: StoredKey;
  readonly grant: Stored<GrantRecord>;
}

/**
 * Retires a grant. This is allowed for the retiring principal, and for a grantee that was granted
 * RetireGrant. It is also allowed for the key's account and the account that created the grant, which can
 * delegate it through IAM policies. The key policy is ignored. Source: KMS API reference, "RetireGrant".
 */
export const retireGrant = custom('RetireGrant', {
  readOnly: false,
  audit: ['KeyId', 'GrantId', 'DryRun'],
  async find({ GrantToken: token, KeyId: arn, GrantId: id }, call, kms): Promise<Found> {
    if (token === undefined ? arn === undefined || id === undefined : arn !== undefined || id !== undefined)
      throw validationError('Specify either GrantToken, or both KeyId and GrantId.');
    const name = token === undefined ? parseGrantName(arn ?? '', id ?? '') : parseGrantToken(token);
    const key =
      name.accountRegion.region === call.region
        ? await kms.keys.get(name.accountRegion, name.keyId)
        : undefined;
    const grant = key && (await kms.grants.find(name.accountRegion, name.keyId, name.id));
    if (key === undefined || grant === undefined)
      throw deniedOrMissing(call.caller.arn, 'kms:RetireGrant', UNNAMED_KEY);
    return { key, grant };
  },
  targets: ({ key, grant }) => [
    {
      action: 'kms:RetireGrant',
      resource: arnOf(key.value),
      account: key.value.account,
      unnamed: UNNAMED_KEY,
      subject: { key: key.value, constraints: grant.value.constraints },
      matchGrant: (caller) => canRetire(caller, grant.value),
    },
  ],
  async run({ DryRun }, call, { key, grant }, kms) {
    if (DryRun === true) throwDryRunSucceeded();
    call.record.responseElements = { keyId: arnOf(key.value) };
    call.record.additionalEventData = { grantId: grant.value.id };
    await call.commit(await kms.grants.drop(key, grant));
  },
});

/**
 * Returns how the caller qualifies: as itself, through the role or user behind its session (`source`), or
 * through its account. Returns undefined if it does not qualify.
 */
function canRetire(
  { principalId, session, account }: KmsCall['caller'],
  { grantee, retirer, operations, issuer }: GrantRecord,
): GrantMatch | undefined {
  const allowed = [retirer, ...(operations.includes('RetireGrant') ? [grantee] : [])];
  if (allowed.includes(principalId)) return 'caller';
  if (session !== undefined && session.source !== '' && allowed.includes(session.source)) return 'source';
  return allowed.includes(account) || issuer === account ? 'account' : undefined;
}
