/**
 * Finds the audit events of an SSO user by name.
 *
 * An event has the name from the sign-in that its credentials derive from, and an access key keeps that name
 * after its creator is renamed. A search therefore first resolves the name to the people who have or had it,
 * and then matches events by issuer and subject as well as by name.
 */

import type { Body } from '@lockholm/audit-verifier/log/entry';
import { lowerCase } from '@lockholm/policy/pattern';
import { personIn } from '../audit/event-summary.ts';
import type { Rows } from '../database/rows-contract.ts';
import { scanSkippingDamage } from '../database/scan-all.ts';
import { personId, personTable } from './people.ts';

export interface PersonSearch {
  readonly name: string;
  /** The `personId` of each person who has or had the name. */
  readonly ids: ReadonlySet<string>;
}

/**
 * Compares two names, ignoring ASCII case only. Unicode's rules would equate other letters, such as U+212A,
 * with ASCII ones.
 */
export const isSameName = (one: string, other: string): boolean => lowerCase(one) === lowerCase(other);

/**
 * Resolves a name. If a person's database row is damaged, the search finds only that person's events that
 * have this name.
 */
export async function findPeopleNamed(rows: Rows, name: string): Promise<PersonSearch> {
  const ids = new Set<string>();
  for await (const { id, value } of scanSkippingDamage(rows, personTable, ''))
    if ([value.name, ...(value.formerNames ?? [])].some((each) => isSameName(each, name))) ids.add(id);
  return { name, ids };
}

export function isEventOfPerson(body: Body | undefined, { name, ids }: PersonSearch): boolean {
  const person = personIn(body);
  return person !== undefined && (isSameName(person.name, name) || ids.has(personId(person)));
}
