import { aliasArn } from '@lockholm/base/ids';
import { joinChanges } from '@lockholm/platform/database/table';
import { alreadyExists } from '../errors.ts';
import { putNewAlias } from '../model/aliases.ts';
import { bumpKeyVersion } from '../model/key-writes.ts';
import { onKey } from '../operation.ts';
import { aliasTarget, newAliasName, requireAliasQuota } from './shared/alias-validation.ts';

/**
 * Creates an alias for a key. The call is not idempotent: an existing name is refused. Source: KMS API
 * reference, "CreateAlias".
 */
export const createAlias = onKey('CreateAlias', {
  key: 'TargetKeyId',
  forms: 'id-or-arn',
  state: 'notPendingDeletion',
  readOnly: false,
  audit: ['AliasName', 'TargetKeyId'],
  alsoNeeds: ({ AliasName }, call) => [aliasTarget('kms:CreateAlias', AliasName, call)],
  async run(input, call, key, kms) {
    const name = newAliasName(input.AliasName);
    const arn = aliasArn(call, name);
    call.record.resources.push(arn);
    if ((await kms.aliases.find(call, name)) !== undefined)
      throw alreadyExists(`An alias with the name ${arn} already exists`);
    await requireAliasQuota(key.value, kms);
    const { time } = call;
    const alias = { name, target: key.value.id, created: time, updated: time };
    // Also write the key's row, so that concurrent calls conflict and cannot exceed the alias limit.
    await call.commit(joinChanges(putNewAlias(call, alias), bumpKeyVersion(key)));
  },
});
