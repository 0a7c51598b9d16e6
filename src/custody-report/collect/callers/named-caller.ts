/**
 * Looks up an API caller by its name. A caller is identified by its `origin`: an account ID, an OIDC issuer,
 * or the ARN of a user or role.
 */

import { ANYBODY } from '@lockholm/custody-rules/names';
import { isPerson, type Person, parsePerson } from '@lockholm/custody-rules/person-name';
import { SubjectError } from '@lockholm/custody-rules/subject-name';
import { listAccounts } from '@lockholm/platform/auth/accounts';
import { userOrRoleArn } from '@lockholm/platform/auth/caller-sets';
import { entityTable, idPrefixes } from '@lockholm/platform/auth/directory/entity';
import { scanAll } from '@lockholm/platform/database/scan-all';
import type { Sources } from '../../sources/index.ts';
import type { NamedCaller } from '../shared/question.ts';
import { Issuers } from './issuers.ts';

/**
 * Returns the account, issuer, user or role that `who` names, or undefined if it is another kind of name.
 * Rejects with SubjectError if the name is ambiguous, or if the user or role does not exist.
 */
export async function findNamedCaller(sources: Sources, who: string): Promise<NamedCaller | undefined> {
  const { rows, viewer, declared } = sources;
  const person = parsePerson(who);
  // If the operator has declared this user or role as a party of the report, leave the name to
  // evaluate/rate/find-actors.ts. Accounts are always resolved here, because an account's ID and name must
  // give the same answer.
  if (person?.principal && declared.some(({ about }) => about.party === who)) return undefined;
  if (person === undefined) return findByName(sources, who);
  const { account, principal } = person;
  if (account === ANYBODY) return { origin: ANYBODY };
  // A tenant cannot see the users and roles of another account, so the answer is for that whole account.
  const isWhole =
    principal === undefined || principal.startsWith('federated-user/') || (viewer ?? account) !== account;
  if (account !== undefined && isWhole) return { origin: account };
  const found = await Array.fromAsync(principalsCalled(rows, person));
  if (found.length === 0) throw new SubjectError(`there is no ${who}`);
  return onlyOne(who, found);
}

async function findByName(sources: Sources, who: string): Promise<NamedCaller | undefined> {
  const { rows } = sources;
  const issuers = await Issuers.open(sources);
  const origins = new Set<string>();
  for await (const { value } of scanAll(rows, entityTable('oidc-provider'), idPrefixes['oidc-provider'])) {
    const origin = issuers.originIn(value.name, value.account);
    if (who === origin) return { origin };
    if (who === `issuer ${value.name}`) origins.add(origin);
  }
  if (origins.size > 0)
    return onlyOne(
      who,
      [...origins].map((origin) => ({ origin })),
    );
  return onlyOne(
    who,
    (await listAccounts(rows)).flatMap(({ id, name }) => (name === who ? { origin: id } : [])),
  );
}

async function* principalsCalled(rows: Sources['rows'], person: Person): AsyncGenerator<NamedCaller> {
  const kind = person.principal?.startsWith('user/') ? 'user' : 'role';
  for await (const { value } of scanAll(rows, entityTable(kind), idPrefixes[kind])) {
    const origin = userOrRoleArn(value);
    if (isPerson(person, origin)) yield { origin, holder: `${value.account}/${value.id}` };
  }
}

function onlyOne(who: string, found: readonly NamedCaller[]): NamedCaller | undefined {
  if (found.length <= 1) return found[0];
  throw new SubjectError(`${who} is ambiguous. Name one of ${found.map(({ origin }) => origin).join(', ')}`);
}
