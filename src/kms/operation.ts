/**
 * The helpers with which the files in operations/ define KMS operations. Each helper takes the operation's
 * declaration (requests/operation-declaration.ts) and returns a definition for the request pipeline.
 */

import type * as model from '@lockholm/base/aws/shapes/kms';
import type { KeyUsageType } from '@lockholm/base/aws/shapes/kms';
import type { InputOf, NameIn, OutputOf } from '@lockholm/base/aws/shapes/operation-model';
import type { Fields } from '@lockholm/platform/api/services';
import type { OperationDeclaration } from '@lockholm/platform/service/operation';
import type { Kms } from './dependencies.ts';
import { kmsBehaviour } from './requests/authorization.ts';
import type { KeyRule } from './requests/key-rule.ts';
import type {
  AccountOperationDeclaration,
  CustomOperationDeclaration,
  KeyOperationDeclaration,
  KmsDeclaration,
  StoreOperationDeclaration,
} from './requests/operation-declaration.ts';

type Name = NameIn<typeof model>;
type In<N extends Name> = InputOf<typeof model, N>;
type Out<N extends Name> = OutputOf<typeof model, N>;
/** A declaration as it is written in an operation's file. `action` defaults to `kms:<name>`. */
type Given<Declaration> = Omit<Declaration, 'kind' | 'action'> & Partial<Pick<KeyRule, 'action'>>;

function define<N extends Name>(
  kind: KmsDeclaration['kind'],
  name: N,
  given: object,
): OperationDeclaration<Kms> & { readonly name: N; readonly rule: KmsDeclaration } {
  const rule = { kind, action: `kms:${name}`, ...given } as unknown as KmsDeclaration;
  const { readOnly, audit } = rule;
  return { name, readOnly, accepts: 'all', audit, rule, bind: (kms) => kmsBehaviour(rule, kms) };
}

/** Defines an operation on a key. */
export const onKey = <N extends Name, Usage extends KeyUsageType = KeyUsageType>(
  name: N,
  declaration: Given<KeyOperationDeclaration<In<N>, Out<N>, NoInfer<Usage>>> & { readonly usage?: Usage },
) => define('key', name, declaration);
/** Defines an operation on the caller's account and Region. */
export const onAccount = <N extends Name>(
  name: N,
  declaration: Given<AccountOperationDeclaration<In<N>, Out<N>>>,
) => define('account', name, declaration);
/**
 * Defines an operation on a custom key store. The audit event gets the store's name and cluster id, as in
 * CloudTrail.
 */
export const onStore = <N extends Name>(
  name: N,
  declaration: Given<StoreOperationDeclaration<In<N>, Out<N>>>,
) =>
  onAccount(name, {
    ...declaration,
    async run(input, call, kms) {
      const id = String((input as Fields).CustomKeyStoreId);
      const external = await kms.keyStores.getExternal(call, id);
      if (external !== undefined) {
        call.record.additionalEventData = { customKeyStoreName: external.value.name };
        return declaration.runExternal(input, call, external, kms);
      }
      const store = await kms.keyStores.require(call, id);
      const { name: customKeyStoreName, clusterId } = store.value;
      call.record.additionalEventData = { customKeyStoreName, clusterId };
      return declaration.run(input, call, store, kms);
    },
  });
/**
 * Defines an operation that finds its own resources, and lists the permissions (targets) to check for them.
 */
export const custom = <N extends Name, Found>(
  name: N,
  declaration: Given<CustomOperationDeclaration<In<N>, Out<N>, Found>>,
) => define('custom', name, declaration);
