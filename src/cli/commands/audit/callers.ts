/** Selects audit log events by the caller that `--who` names. */

import { parseBody } from '@lockholm/audit-verifier/log/entry';
import { asWord } from '@lockholm/base/text/printable';
import { parsePerson } from '@lockholm/custody-rules/person-name';
import { personIn } from '@lockholm/platform/audit/event-caller';
import type { EventSummary } from '@lockholm/platform/audit/event-summary';
import { type Criteria, createFilter } from '@lockholm/platform/audit/search/filter';
import { callersOf, isSameName } from '@lockholm/platform/audit/search/names';
import { personId } from '@lockholm/platform/auth/people';
import { callOperator } from '../../client/operator-client.ts';
import { Failure } from '../../terminal/failure.ts';
import { printNotice } from '../../terminal/output.ts';
import type { SearchableLog } from './journal.ts';

type EventCaller = Pick<EventSummary, 'PersonSubject'>;

/**
 * Whether `who` is the name of a single sign-on user, rather than something that `parsePerson` recognizes: an
 * account, an IAM user or a role.
 */
export const isSsoUserName = (who: string): boolean => parsePerson(who) === undefined;

/**
 * Returns the criteria for the events of `who` in the audit log of the data folder. Callers choose their
 * session names, so a single sign-on user is matched only by the identity field that the server sets.
 */
export async function callerCriteria(data: string, log: SearchableLog, who: string): Promise<Criteria> {
  const principal = parsePerson(who);
  if (principal !== undefined) return { Principal: callersOf(principal) };
  return { Person: { name: who, ids: await findPeople(data, log, who) } };
}

/**
 * Returns the ids of the single sign-on users whose current or former name is `name`. If the server is
 * stopped or sealed, it searches the audit log instead. It searches all periods, because a user may have been
 * renamed at any time.
 */
async function findPeople(data: string, log: SearchableLog, name: string): Promise<ReadonlySet<string>> {
  try {
    return new Set((await callOperator(data, 'FindPeople', { Name: name })).Ids);
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
  }
  const ids = new Set<string>();
  const { terms } = createFilter({ Person: { name, ids } });
  for await (const entry of log.find({ terms, matches: () => true })) {
    const person = personIn(parseBody(entry));
    if (person !== undefined && isSameName(person.name, name)) ids.add(personId(person));
  }
  return ids;
}

/**
 * Returns a function to call with each event that matched `who`. It warns if the events belong to different
 * people, that is, to different OpenID Connect subjects.
 */
export function warnIfSeveralPeople(who: string | undefined): (event: EventCaller) => void {
  if (who === undefined || !isSsoUserName(who)) return () => {};
  const subjects = new Set<string>();
  return ({ PersonSubject }) => {
    if (PersonSubject === undefined || subjects.has(PersonSubject)) return;
    if (subjects.add(PersonSubject).size > 1)
      printNotice(
        `Several people have had this name, with the subjects ${[...subjects].map(asWord).join(', ')}. ` +
          'With --json, each call shows its subject.',
      );
  };
}
