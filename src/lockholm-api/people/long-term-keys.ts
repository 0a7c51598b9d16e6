/**
 * Finds and revokes long-term credentials (access keys, and the credentials of external key store proxies),
 * for offboarding. Each credential records the SSO user, if any, who created it directly or through other
 * credentials. Below, "key" means either kind of credential.
 */
import type { SignedInPerson, Target } from '@lockholm/base/aws/call';
import type { AccountId } from '@lockholm/base/ids';
import { iamTarget } from '@lockholm/iam';
import { type AccessKey, accessKeyTable } from '@lockholm/platform/auth/access-keys';
import type { Authorizer } from '@lockholm/platform/auth/authorizer';
import { findUserKeyAccount } from '@lockholm/platform/auth/damaged-owners';
import { entityArn, userTable } from '@lockholm/platform/auth/directory/entity';
import { ignoreDamage, isDamaged } from '@lockholm/platform/database/damage';
import type { Rows, RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import { joinChanges } from '@lockholm/platform/database/table';
import type { ServiceCall } from '@lockholm/platform/service/operation';
import { credentialTable, findCreation, type ProxyCredential, proxyArn, revocationOf } from '@lockholm/xks';

export type LongTermKey = {
  readonly id: string;
  readonly account: AccountId;
  readonly person: SignedInPerson | undefined;
  readonly isActive: boolean;
} & ({ readonly accessKey: Stored<AccessKey> } | { readonly credential: Stored<ProxyCredential> });

/**
 * Returns the keys of all accounts that `isWanted` selects. A key whose database row is damaged is skipped,
 * because it cannot sign requests. It will work again after the repair, so `isComplete` is false if such a
 * key may belong to `account`.
 */
export async function findLongTermKeys(
  rows: Rows,
  account: AccountId,
  isWanted: (key: LongTermKey) => boolean,
) {
  const keys: LongTermKey[] = [];
  let isComplete = true;
  const add = (key: LongTermKey) => isWanted(key) && keys.push(key);
  for await (const accessKey of scanAllPastDamage(rows, accessKeyTable, '')) {
    if (isDamaged(accessKey)) {
      isComplete &&= ((await findUserKeyAccount(rows, accessKey.id)) ?? account) !== account;
      continue;
    }
    const { person, account: owner, status } = accessKey.value;
    add({ id: accessKey.id, account: owner, person, isActive: status === 'Active', accessKey });
  }
  for await (const credential of scanAllPastDamage(rows, credentialTable, '')) {
    if (isDamaged(credential)) {
      isComplete = false;
      continue;
    }
    const { person, account: owner } = credential.value;
    add({ id: credential.id, account: owner, person, isActive: true, credential });
  }
  return { keys, isComplete };
}

/** Returns the key's owner and creation time. */
export async function originOf(rows: Rows, key: LongTermKey) {
  if ('accessKey' in key)
    return { Principal: key.accessKey.value.principal, Created: key.accessKey.value.created };
  return { Principal: proxyArn(key.credential.value), Created: await findCreation(rows, key.credential) };
}

/**
 * Rejects with AccessDeniedException unless the caller could also revoke each key with the API that manages
 * it: `iam:UpdateAccessKey` on the key's user, or `xks:DeleteProxyCredential` on its proxy.
 */
export async function authorizeRevocation(
  { rows, authorizer }: { readonly rows: Rows; readonly authorizer: Authorizer },
  call: ServiceCall,
  keys: readonly LongTermKey[],
): Promise<void> {
  for (const key of keys) {
    await call.budget.nextItem();
    await authorizer.authorize(call, await revocationTarget(rows, call, key));
  }
}

async function revocationTarget(rows: Rows, call: ServiceCall, key: LongTermKey): Promise<Target> {
  if ('credential' in key) {
    const proxy = key.credential.value;
    const { account, region } = proxy;
    return { action: 'xks:DeleteProxyCredential', resource: proxyArn(proxy), account, region };
  }
  // The key has the ARN from its creation, but its user may have been renamed since.
  const { user: id, principal } = key.accessKey.value;
  const user = id === undefined ? undefined : await rows.get(userTable, id).catch(ignoreDamage);
  return iamTarget('UpdateAccessKey', user ? entityArn('user', user.value) : principal, call, rows);
}

/** Returns the change that deactivates these keys. A proxy's credential has no status, so it is deleted. */
export const deactivationOf = async (rows: Rows, keys: readonly LongTermKey[]): Promise<RowsChange> =>
  joinChanges(
    keys
      .flatMap((key) => ('accessKey' in key ? [key.accessKey] : []))
      .map((stored) => accessKeyTable.update(stored, { ...stored.value, status: 'Inactive' })),
    await revocationOf(
      rows,
      keys.flatMap((key) => ('credential' in key ? [key.credential] : [])),
    ),
  );
