import { keyArn } from '@lockholm/base/ids';
import { dropAlias } from '../model/aliases.ts';
import { onAccount } from '../operation.ts';
import { aliasedKeyTargets, aliasTarget, requireCustomerAlias } from './shared/alias-validation.ts';

/** Deletes an alias, without changing its key. Source: KMS API reference, "DeleteAlias". */
export const deleteAlias = onAccount('DeleteAlias', {
  readOnly: false,
  audit: ['AliasName'],
  resource: ({ AliasName }, call) => aliasTarget('kms:DeleteAlias', AliasName, call).resource,
  alsoNeeds: ({ AliasName }, call, kms) => aliasedKeyTargets('kms:DeleteAlias', AliasName, call, kms),
  async run(input, call) {
    const alias = requireCustomerAlias(input.AliasName, call);
    call.record.resources.push(keyArn(call, alias.value.target));
    await call.commit(dropAlias(call, alias));
  },
});
