import { keySpecs } from '@lockholm/base/aws/key-specs';
import { joinChanges } from '@lockholm/platform/database/table';
import { validationError } from '../errors.ts';
import { moveAlias } from '../model/aliases.ts';
import type { KeyRecord } from '../model/key.ts';
import { bumpKeyVersion } from '../model/key-writes.ts';
import { onKey } from '../operation.ts';
import {
  aliasedKeyTargets,
  aliasTarget,
  requireAliasQuota,
  requireCustomerAlias,
} from './shared/alias-validation.ts';

/**
 * Points an alias at another key, which must have the same type and usage as the old one. Source: KMS API
 * reference, "UpdateAlias".
 */
export const updateAlias = onKey('UpdateAlias', {
  key: 'TargetKeyId',
  forms: 'id-or-arn',
  state: 'notPendingDeletion',
  readOnly: false,
  audit: ['AliasName', 'TargetKeyId'],
  alsoNeeds: async ({ AliasName }, call, kms) => [
    aliasTarget('kms:UpdateAlias', AliasName, call),
    ...(await aliasedKeyTargets('kms:UpdateAlias', AliasName, call, kms)),
  ],
  async run(input, call, key, kms) {
    const alias = requireCustomerAlias(input.AliasName, call);
    const old = await kms.keys.get(call, alias.value.target);
    if (old !== undefined && (typeOf(old.value) !== typeOf(key.value) || old.value.usage !== key.value.usage))
      throw validationError(
        `Alias ${alias.value.name} must keep pointing to a key of type ${typeOf(old.value)} and usage ${old.value.usage}.`,
      );
    const moved = moveAlias(call, alias, key.value.id, call.time);
    if (alias.value.target === key.value.id) return call.commit(moved);
    await requireAliasQuota(key.value, kms);
    // Also write the key's row, so that concurrent calls conflict and cannot exceed the alias limit.
    return call.commit(joinChanges(moved, bumpKeyVersion(key)));
  },
});

function typeOf({ keySpec }: KeyRecord): 'symmetric' | 'hmac' | 'asymmetric' {
  const { family } = keySpecs[keySpec];
  return family === 'symmetric' || family === 'hmac' ? family : 'asymmetric';
}
