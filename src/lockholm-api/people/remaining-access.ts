/**
 * Lists the access within an account that offboarding a person cannot revoke.
 *
 * The server records which credentials derive from a person, but not which other secrets the person has seen.
 * With another access key, the person can assume a role. That session outlives the key, and renews itself
 * indefinitely if the role trusts its own account. So the administrator must first replace such keys, and
 * then ask the operator to end all sessions. Each finding is a `TheftItem`, the format that the checklist
 * after a theft also uses.
 */

import type { TheftItem } from '@lockholm/base/aws/shapes/lockholm';
import type { AccountId } from '@lockholm/base/ids';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { REPLACE_MACHINE_CREDENTIAL } from '@lockholm/base/text/hsm-commands';
import { shellCommand as sh } from '@lockholm/base/text/printable';
import { listMachineCredentials } from '@lockholm/cloudhsm';
import { entityArn, userOrRoleTable, userTable } from '@lockholm/platform/auth/directory/entity';
import { ignoreDamage } from '@lockholm/platform/database/damage';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { parsePolicy } from '@lockholm/policy/document';
import { accountOfPrincipal, rolesOf } from '../access-review/external-permissions.ts';
import type { Parts } from '../operation.ts';
import { type LongTermKey, originOf } from './long-term-keys.ts';

export const REMAINING_SESSIONS: TheftItem = {
  Kind: 'account',
  Name: 'Sessions from other credentials',
  Why:
    'They stay valid after their access key is deactivated, and some can renew themselves indefinitely. ' +
    'First replace the keys that the person may know. Then end all sessions of all accounts on this server, and repeat the removal to check for new keys.',
  Steps: ['lockholm admin domain revoke-sessions --yes'],
};

/**
 * The most user keys to describe. Each one needs reads of the audit log, and an account can have thousands.
 */
const MAX_USER_KEYS = 100;

const isOfUser = (key: LongTermKey): boolean => 'accessKey' in key && key.accessKey.value.user !== undefined;

/**
 * Describes active keys that do not derive from the person, each with the commands that revoke it. Root
 * access keys and the credentials of external key store (XKS) proxies come first. One last item stands for
 * the users' keys beyond the limit.
 */
export async function describeOtherKeys(
  { rows, lastUse }: Pick<Parts, 'rows' | 'lastUse'>,
  keys: readonly LongTermKey[],
): Promise<readonly TheftItem[]> {
  const items: TheftItem[] = [];
  const ofUsers = keys.filter(isOfUser);
  for (const key of [...keys.filter((each) => !isOfUser(each)), ...ofUsers.slice(0, MAX_USER_KEYS)]) {
    await yieldIfDue();
    const { Principal, Created } = await originOf(rows, key);
    const used = await lastUse(key.id, Created).then(
      (use) => (use ? `last used ${dayOf(use.time)}` : 'no use recorded'),
      (error: unknown) => ignoreDamage(error) ?? 'last use unknown',
    );
    const Why = `Active key of ${Principal}, created ${dayOf(Created)}, ${used}.`;
    items.push({ Kind: 'access-key', Name: key.id, Why, Steps: await revocationSteps(rows, key) });
  }
  if (ofUsers.length > MAX_USER_KEYS)
    items.push({
      Kind: 'access-key',
      Name: 'Further access keys of IAM users',
      Why: `This list omits ${ofUsers.length - MAX_USER_KEYS} of them. The credential report has the keys of all users.`,
      Steps: ['aws iam generate-credential-report', 'aws iam get-credential-report'],
    });
  return items;
}

/**
 * Describes the credentials of the account's HSM machines. Offboarding ends none of them, because the machine
 * could then not report a new address.
 */
export async function describeMachineCredentials(
  rows: Rows,
  account: AccountId,
): Promise<readonly TheftItem[]> {
  return (await listMachineCredentials(rows, account)).map(({ machine: { value }, credential }) => ({
    Kind: 'access-key',
    Name: credential.id,
    Why: `Credential of the HSM machine ${value.host}, created ${dayOf(credential.created)} by ${credential.by}. It can only report the address of that machine.`,
    Steps: [`On that machine, run: ${REPLACE_MACHINE_CREDENTIAL}`],
  }));
}

const dayOf = (time: number): string => new Date(time).toISOString().slice(0, 10);

async function revocationSteps(rows: Rows, key: LongTermKey): Promise<readonly string[]> {
  if ('credential' in key) {
    const { name, region } = key.credential.value;
    return [sh`lockholm xks revoke ${name} ${key.id} --region ${region}`];
  }
  const { user, account } = key.accessKey.value;
  // The root access key is the only way to sign in while the identity provider is down, so the steps create a
  // replacement first.
  if (user === undefined)
    return [
      sh`lockholm account create-access-key ${account}`,
      sh`lockholm account access-key deactivate ${key.id}`,
    ];
  const name = (await rows.get(userTable, user))?.value.name;
  return name === undefined
    ? []
    : [sh`aws iam update-access-key --user-name ${name} --access-key-id ${key.id} --status Inactive`];
}

/**
 * Returns the roles that trust principals of their own account. `findExternalPermissions` lists the roles
 * that trust external principals.
 */
export async function findInternalTrust(rows: Rows, account: AccountId): Promise<readonly TheftItem[]> {
  const items: TheftItem[] = [];
  for await (const role of rolesOf(rows, account)) {
    await yieldIfDue();
    const names = parsePolicy(role.trust, 'trust').statements.flatMap(({ effect, principal }) =>
      effect === 'Allow' && principal?.not === false
        ? principal.values.flatMap(({ kind, name }) => (kind === 'AWS' ? name : []))
        : [],
    );
    const trusted: string[] = [];
    for (const name of new Set(names))
      if ((await accountOfPrincipal(rows, name)) === account) trusted.push(await displayName(rows, name));
    if (trusted.length === 0) continue;
    const Why = `Credentials of this account can assume it, because it trusts ${trusted.join(', ')}.`;
    items.push({ Kind: 'permission', Name: entityArn('role', role), Why, Steps: [] });
  }
  return items;
}

/** Returns a principal's ARN. A stored trust policy names a user or a role by its unique id. */
async function displayName(rows: Rows, principal: string): Promise<string> {
  if (!/^A(?:IDA|ROA)[A-Z0-9]+$/.test(principal)) return principal;
  const entity = (await rows.get(userOrRoleTable, principal))?.value;
  return entity ? entityArn(principal.startsWith('AIDA') ? 'user' : 'role', entity) : principal;
}
