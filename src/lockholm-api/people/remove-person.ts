/**
 * The RemovePerson operation, which offboards an SSO user: it ends the person's sessions, and deactivates the
 * long-term credentials that the person created. See docs/internals/design.md#single-sign-on.
 *
 * The search for those credentials is not atomic, so a hostile person could create new ones while it runs.
 * The operation therefore commits twice. The first commit marks the person as removed, after which none of
 * their credentials can create or activate a key. The second commit deactivates the keys that a new search
 * finds, and ends any sessions that were obtained in between.
 *
 * A person who administers another account can rewrite their own row in a loop, by removing themselves there.
 * A commit based on a row that was read before the search would then always conflict. So the row is read
 * again just before each commit.
 */
import type * as model from '@lockholm/base/aws/shapes/lockholm';
import { validationError } from '@lockholm/base/errors';
import { assertDefined } from '@lockholm/base/ids';
import { type PersonRow, personId, personTable, withSessionsEnded } from '@lockholm/platform/auth/people';
import { ignoreDamage } from '@lockholm/platform/database/damage';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import { operationsOf, type ServiceCall } from '@lockholm/platform/service/operation';
import { findExternalPermissions, findUnconfirmedRecipient } from '../access-review/external-permissions.ts';
import { ownSignIn } from '../access-review/own-sign-in.ts';
import { withIamPermission } from '../iam-permission.ts';
import type { Parts } from '../operation.ts';
import { summaryOf } from './list-people.ts';
import {
  authorizeRevocation,
  deactivationOf,
  findLongTermKeys,
  type LongTermKey,
  originOf,
} from './long-term-keys.ts';
import {
  describeMachineCredentials,
  describeOtherKeys,
  findInternalTrust,
  REMAINING_SESSIONS,
} from './remaining-access.ts';

type RemovalParts = Pick<Parts, 'rows' | 'guard' | 'live' | 'lastUse' | 'authorizer'>;
const operation = operationsOf<typeof model, RemovalParts>();

/** The most keys that one commit deactivates. */
const MAX_KEYS = 100;

const INCOMPLETE: model.TheftItem = {
  Kind: 'server',
  Name: 'Damaged rows',
  Why: 'Keys or permissions may be missing from these lists. Remove the person again after the operator has repaired the rows.',
  Steps: ['lockholm admin scrub'],
};

export const removePerson = operation('RemovePerson', {
  // Require the IAM permission on all users, because the person may have created a key or a session for any
  // of them. `run` also authorizes each key that it revokes.
  on: withIamPermission('UpdateAccessKey', (account) => `arn:aws:iam::${account}:user/*`),
  accepts: 'all',
  readOnly: false,
  audit: ['Id', 'Keep', 'DryRun', 'Undo'],
  async run({ Id, Keep = [], DryRun = false, Undo = false }, call, _, parts) {
    const { rows } = parts;
    const { account, caller } = call;
    // The account that manages SSO removes the person from the whole server. Any other account removes only
    // the person's access to itself.
    const isForAll = account === parts.live.current.signInAccount;
    const isOfPerson = ({ person }: LongTermKey) => person !== undefined && personId(person) === Id;
    const search = () => findLongTermKeys(rows, account, (key) => key.account === account || isOfPerson(key));
    // Read the person's row first, because a search is complete only if it began after the person was marked
    // as removed.
    let stored = await rows.get(personTable, Id);
    let found = await search();
    const ownKeys = () => found.keys.filter((key) => key.account === account && isOfPerson(key));
    if (stored === undefined || (!isForAll && ownKeys().length === 0))
      throw validationError('The account knows no such person.');
    if (caller.person && personId(caller.person) === Id)
      throw validationError('Your credentials derive from this person. Ask another administrator.');
    recordPerson(call, stored.value, DryRun);
    if (Undo) return undo(stored, call, isForAll, DryRun);
    const unknown = Keep.find((id) => !ownKeys().some((key) => key.id === id));
    if (unknown !== undefined)
      throw validationError(`${unknown} is not a key that this person has created in this account.`);
    const dueKeys = () => ownKeys().filter(({ id, isActive }) => isActive && !Keep.includes(id));
    await authorizeRevocation(parts, call, dueKeys().slice(0, MAX_KEYS));

    if (isForAll && !DryRun && stored.value.removed === undefined) {
      const latest = await readLatest(rows, Id);
      const removed = { removed: call.time, ...withSessionsEnded(latest.value) };
      await call.commitStep(personTable.update(latest, removed));
      call.record.completedPart = { person: inEvent(latest.value) };
      stored = await readLatest(rows, Id);
      found = await search();
      await authorizeRevocation(parts, call, dueKeys().slice(0, MAX_KEYS));
    }
    const own = ownKeys();
    const due = dueKeys();
    // A client asks for confirmation once and then repeats the call until all keys are deactivated, so a dry
    // run lists all keys.
    const ended = DryRun ? due : due.slice(0, MAX_KEYS);
    const others = isForAll ? found.keys.filter((key) => key.isActive && key.account !== account) : [];
    const remaining = found.keys.filter((key) => key.isActive && !isOfPerson(key));
    const otherKeys = await describeOtherKeys(parts, remaining).catch(ignoreDamage);
    const ofMachines = await describeMachineCredentials(rows, account).catch(ignoreDamage);
    const permissions = await listPermissions(parts, call, stored.value).catch(ignoreDamage);
    const isComplete = found.isComplete && ![otherKeys, ofMachines, permissions].includes(undefined);
    const output = {
      Person: summaryOf(Id, stored.value),
      Keys: await describeKeys(parts, own, ended, Keep),
      Permissions: [
        ...(otherKeys ?? []),
        ...(ofMachines ?? []),
        ...(permissions ?? []),
        ...(isComplete ? [] : [INCOMPLETE]),
        REMAINING_SESSIONS,
      ],
      OtherAccounts: [...new Set(others.map((key) => key.account))].sort(),
    };
    if (DryRun) return output;
    call.record.responseElements = { person: inEvent(stored.value), deactivated: ended.map(({ id }) => id) };
    const deactivation = await deactivationOf(rows, ended);
    const latest = await readLatest(rows, Id);
    // If the person's `removed` mark has changed, the search may be incomplete. The commit is then based on
    // the earlier version of the row, which forces a conflict and a retry.
    const base = latest.value.removed === stored.value.removed ? latest : stored;
    const row = withSessionsEnded(base.value, isForAll ? undefined : account);
    await call.commit(joinChanges(personTable.update(base, row), deactivation));
    return output;
  },
});

/** Names the person in the audit event, also in that of a dry run. */
function recordPerson({ record, time }: ServiceCall, row: PersonRow, isDryRun: boolean): void {
  record.responseElements = { person: inEvent(row) };
  // After a conflict, the call runs again, and finds the mark that its first attempt has committed.
  if (!isDryRun && row.removed === time) record.completedPart = record.responseElements;
}

/** Reads the row from the database and not from the cache, which may lag behind another node. */
const readLatest = async (rows: Rows, id: string): Promise<Stored<PersonRow>> =>
  assertDefined((await rows.getTogether([[personTable, id]]))[0], 'person');

async function undo(stored: Stored<PersonRow>, call: ServiceCall, isForAll: boolean, isDryRun: boolean) {
  if (!isForAll)
    throw validationError('Only the account that sign-in-account names can let a person sign in again.');
  const { removed, ...row } = stored.value;
  if (removed !== undefined && !isDryRun) await call.commit(personTable.update(stored, row));
  return {
    Person: summaryOf(stored.id, isDryRun ? stored.value : row),
    Keys: [],
    Permissions: [],
    OtherAccounts: [],
  };
}

const inEvent = ({ issuer, subject, name }: PersonRow) => ({ issuer, name, subject });

async function describeKeys(
  { rows, lastUse }: RemovalParts,
  keys: readonly LongTermKey[],
  ended: readonly LongTermKey[],
  kept: readonly string[],
): Promise<model.CreatedKey[]> {
  const described: model.CreatedKey[] = [];
  for (const key of keys) {
    const Outcome = !key.isActive ? 'inactive' : kept.includes(key.id) ? 'kept' : 'deactivated';
    if (Outcome === 'deactivated' && !ended.includes(key)) continue;
    const origin = await originOf(rows, key);
    const use = await lastUse(key.id, origin.Created);
    described.push({ AccessKeyId: key.id, ...origin, ...(use && { LastUsed: use.time }), Outcome });
  }
  return described;
}

async function listPermissions(
  { rows, guard, live }: RemovalParts,
  { account, time }: ServiceCall,
  offboarded: PersonRow,
): Promise<model.TheftItem[]> {
  const permissions = [
    ...(await findExternalPermissions(rows, account, ownSignIn(live.current, account, offboarded))),
    ...(await findUnconfirmedRecipient(rows, account, await guard.trustedTime(time))),
  ];
  return [
    ...permissions.map(({ Name, Why, Steps }) => ({ Kind: 'permission' as const, Name, Why, Steps })),
    ...(await findInternalTrust(rows, account)),
  ];
}
