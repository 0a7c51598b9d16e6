import type { GrantRecord } from '../model/grants.ts';
import { arnOf } from '../model/key.ts';
import { onKey } from '../operation.ts';
import {
  grantId,
  grantToken,
  isServiceName,
  requireCompatibleKey,
  requirePrincipal,
  requireValidGrant,
} from './shared/grant-validation.ts';
import { throwDryRunSucceeded } from './shared/key-use.ts';

/**
 * Creates a grant on a key. Repeating a named grant creates nothing, but returns a new grant token. Source:
 * KMS API reference, "CreateGrant".
 */
export const createGrant = onKey('CreateGrant', {
  key: 'KeyId',
  forms: 'id-or-arn',
  state: 'enabled',
  readOnly: false,
  audit: [
    'KeyId',
    'GranteePrincipal',
    'GranteeServicePrincipal',
    'RetiringPrincipal',
    'RetiringServicePrincipal',
    'Operations',
    'Constraints',
    'Name',
    'DryRun',
  ],
  conditions: {
    'kms:GrantOperations': 'Operations',
    'kms:GranteePrincipal': 'GranteePrincipal',
    'kms:GranteeServicePrincipal': 'GranteeServicePrincipal',
    'kms:RetiringPrincipal': 'RetiringPrincipal',
    'kms:RetiringServicePrincipal': 'RetiringServicePrincipal',
  },
  check: requireValidGrant,
  async run(input, call, stored, kms) {
    const { value: key } = stored;
    requireCompatibleKey(input, key);
    const {
      GranteePrincipal,
      GranteeServicePrincipal = '',
      RetiringPrincipal,
      RetiringServicePrincipal,
    } = input;
    const grantee =
      GranteePrincipal === undefined
        ? GranteeServicePrincipal
        : await requirePrincipal(GranteePrincipal, kms);
    const retirer =
      RetiringPrincipal === undefined
        ? RetiringServicePrincipal
        : await requirePrincipal(RetiringPrincipal, kms);
    if (input.DryRun === true) throwDryRunSucceeded();
    const facts: Omit<GrantRecord, 'id' | 'created'> = {
      account: key.account,
      region: key.region,
      keyId: key.id,
      name: input.Name ?? '',
      grantee,
      ...(retirer !== undefined && { retirer }),
      ...(isServiceName(GranteePrincipal) && { granteeAsPrincipal: true }),
      ...(isServiceName(RetiringPrincipal) && { retirerAsPrincipal: true }),
      operations: [...new Set(input.Operations)].sort(),
      ...(input.Constraints !== undefined && { constraints: input.Constraints }),
      issuer: call.account,
    };
    const id = grantId(key, facts, call.eventId);
    call.record.responseElements = { keyId: arnOf(key), grantId: id };
    if ((await kms.grants.find(key, key.id, id)) === undefined)
      await call.commit(await kms.grants.create(stored, { id, created: call.time, ...facts }));
    return { GrantId: id, GrantToken: grantToken(key, id, call.requestId), KeyOrigin: key.origin };
  },
});
