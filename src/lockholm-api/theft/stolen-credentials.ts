/**
 * Finds and deletes the long-term credentials of an account that the attacker may know after a theft of the
 * server: access keys, and the credentials of external key store (XKS) proxies and of HSM machines.
 *
 * They are deleted and not deactivated, because anything that sets a key's status would undo a deactivation.
 * Terraform, for example, activates an inactive key to correct drift.
 */

import type { DeletedCredential } from '@lockholm/base/aws/shapes/lockholm';
import type { JsonObject } from '@lockholm/base/text/json';
import { endMachineCredential, type HeldCredential, listMachineCredentials } from '@lockholm/cloudhsm';
import type { AccessKey } from '@lockholm/platform/auth/access-keys';
import type { Account } from '@lockholm/platform/auth/accounts';
import { deletionRecords } from '@lockholm/platform/auth/deleted-access-keys';
import { accessKeyDeletion } from '@lockholm/platform/auth/directory/access-key-deletion';
import { Directory } from '@lockholm/platform/auth/directory/directory';
import { userTable } from '@lockholm/platform/auth/directory/entity';
import { derivesFromRecoveryKey, findStolenAccessKeys, type Theft } from '@lockholm/platform/auth/theft';
import type { Rows, RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import { listCredentials, type ProxyCredential, proxyArn, revocationOf } from '@lockholm/xks';

/**
 * Returns the XKS credentials of an unsecured account that were stolen, or that the attacker may have
 * created. Rejects with RowError if one of the account's proxies or credentials is damaged.
 */
export async function findStolenProxyCredentials(
  rows: Rows,
  theft: Theft,
  account: string,
): Promise<readonly Stored<ProxyCredential>[]> {
  const stolen: Stored<ProxyCredential>[] = [];
  for await (const credential of listCredentials(rows, account))
    if (!(await derivesFromRecoveryKey(rows, theft, account, credential.value))) stolen.push(credential);
  return stolen;
}

/** Returns the change that deletes the stolen credentials of an unsecured account, and describes them. */
export async function planDeletion(
  rows: Rows,
  theft: Theft,
  account: Account,
  isDev: boolean,
): Promise<{ readonly deleted: readonly DeletedCredential[]; readonly change: RowsChange }> {
  const keys = await findStolenAccessKeys(rows, theft, [account]);
  const ofProxies = await findStolenProxyCredentials(rows, theft, account.id);
  const ofMachines: HeldCredential[] = [];
  for (const held of await listMachineCredentials(rows, account.id))
    if (!(await derivesFromRecoveryKey(rows, theft, account.id, held.credential))) ofMachines.push(held);
  return {
    deleted: [
      ...(await Array.fromAsync(keys, (key) => describeKey(rows, key))),
      ...ofProxies.map(({ id, value }) => ({ AccessKeyId: id, WasActive: true, ProxyArn: proxyArn(value) })),
      ...ofMachines.map(({ credential, machine }) => ({
        AccessKeyId: credential.id,
        WasActive: true,
        MachineAddress: machine.value.host,
      })),
    ],
    change: joinChanges(
      await accessKeyDeletion(keys, new Directory(rows)),
      isDev
        ? await deletionRecords(
            rows,
            keys.map(({ id }) => id),
          )
        : {},
      await revocationOf(rows, ofProxies),
      ofMachines.map(endMachineCredential),
    ),
  };
}

async function describeKey(rows: Rows, { id, value }: Stored<AccessKey>): Promise<DeletedCredential> {
  const user = value.user === undefined ? undefined : await rows.get(userTable, value.user);
  return {
    AccessKeyId: id,
    WasActive: value.status === 'Active',
    ...(user && { UserName: user.value.name }),
  };
}

/** How many credentials an audit event lists. An event omits `responseElements` of more than 100 KiB. */
const MAX_RECORDED = 300;

/** Lists deleted credentials for the audit event. Active ones are first, because they must be replaced. */
export const describeForAudit = (deleted: readonly DeletedCredential[]): readonly JsonObject[] =>
  deleted
    .toSorted((a, b) => Number(b.WasActive) - Number(a.WasActive))
    .slice(0, MAX_RECORDED)
    .map(({ AccessKeyId, WasActive, UserName, ProxyArn }) => ({
      accessKeyId: AccessKeyId,
      wasActive: WasActive,
      ...(UserName !== undefined && { userName: UserName }),
      ...(ProxyArn !== undefined && { proxyArn: ProxyArn }),
    }));
