/**
 * Finds a principal who can always change a key's policy. Operator commands check this before they change who
 * has access to a key.
 */
import { rootArn } from '@lockholm/base/ids';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import {
  entityCallers,
  permissionsOf,
  rootCallers,
  userOrRoleArn,
} from '@lockholm/platform/auth/caller-sets';
import { Directory } from '@lockholm/platform/auth/directory/directory';
import { CallerPermissions, compileStored, type Permissions } from '@lockholm/platform/auth/permissions';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { bounds } from '@lockholm/policy/bounds';
import { arnOf, type KeyRecord } from '../model/key.ts';
import { fixedKeyValues } from '../requests/condition-keys.ts';

/**
 * Returns a function that tests whether an action on the key is allowed in every possible request of a set of
 * callers. The callers default to the account's root user. `own` has the callers' IAM policies.
 */
function alwaysAllows(key: KeyRecord) {
  const resource = compileStored(key.policy, 'key');
  const subject = { resourceAccount: key.account, policyIsRequired: true };
  const target = { resource: arnOf(key), resourceKeys: fixedKeyValues(key) };
  return (action: string, callers = rootCallers(key.account), own?: Permissions): boolean =>
    bounds({ callers, action, ...target }, subject, { ...own, resource }).allowed === 'always';
}

/**
 * Returns the ARN of a principal that can always change the key's policy, or undefined if there is none.
 * Principals of other accounts can never change it.
 */
export async function findKeyManager(key: KeyRecord, rows: Rows): Promise<string | undefined> {
  const allows = alwaysAllows(key);
  if (allows('kms:PutKeyPolicy')) return rootArn(key.account);
  const permissions = new CallerPermissions(rows);
  for (const kind of ['user', 'role'] as const)
    for await (const { value } of new Directory(rows).list(key.account, kind)) {
      await yieldIfDue();
      if (allows('kms:PutKeyPolicy', entityCallers(value), await permissionsOf(value, permissions)))
        return userOrRoleArn(value);
    }
  return undefined;
}
