/** `lockholm audit who`: summarizes from the audit log who used a key, bucket or object. */

import { parseEvent } from '@lockholm/audit-verifier/log/entry';
import { operationLabel } from '@lockholm/base/aws/event-result';
import type { EventCount, PersonVia } from '@lockholm/base/aws/shapes/lockholm';
import { addressText } from '@lockholm/base/aws/source-address';
import { asWord, unpadded } from '@lockholm/base/text/printable';
import { PERSON_HELP, parsePerson } from '@lockholm/custody-rules/person-name';
import { SUBJECT_HELP } from '@lockholm/custody-rules/subject-name';
import { isOwnerCopy } from '@lockholm/platform/audit/contract';
import type { Command } from 'commander';
import { addProfileOptions } from '../../client/api-profile.ts';
import { actsAsTenant } from '../../client/custody-connection.ts';
import { callOperatorIfRunning } from '../../client/operator-client.ts';
import { entriesOfPerson } from '../../client/person-filter.ts';
import { addServerOptions } from '../../program/program.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { print, printJson, printNotice, printTable } from '../../terminal/output.ts';
import { isSsoUserName, warnIfSeveralPeople } from './callers.ts';
import { type FilterOptions, makeFilter } from './filter.ts';
import { originLabel } from './line.ts';
import { describePeriod, periodOf, TIME_FORMS } from './period.ts';
import { addJournalAdvice } from './tail.ts';
import { TenantLog } from './tenant-log.ts';

/** The totals of the calls that one principal made with one access key from one address. */
interface User {
  readonly Principal: string;
  /** Absent for a service that acted without a user. */
  readonly AccessKeyId?: string;
  readonly AccessKeyName?: string;
  /** The ID of the operator-created access key from which the credentials derive. */
  readonly OperatorCredential?: string;
  /** The name of the single sign-on user behind the calls. */
  readonly Person?: string;
  /** That user's ID at the identity provider. */
  readonly PersonSubject?: string;
  readonly PersonVia?: PersonVia;
  readonly SourceIPAddress: string;
  Calls: number;
  /** Numbers of calls by operation; failed calls and dry runs are counted by their result. */
  readonly Operations: Record<string, number>;
  First: string;
  Last: string;
}

const defineCommand = (audit: Command) =>
  addServerOptions(
    addProfileOptions(
      audit
        .command('who')
        .argument('<subject>', SUBJECT_HELP)
        .summary('Show who used a key, bucket or object')
        .description(
          'Show who used a key, bucket or object. The output shows how often each caller used it, from which address, and with which access key.',
        )
        .option('--who <name>', `show only the calls of an SSO user, ${PERSON_HELP}`)
        .option('--day <day>', 'show only this day: today, yesterday or a date such as 2026-11-24, in UTC')
        .option('--since <time>', `the start of the period: ${TIME_FORMS}`)
        .option(
          '--until <time>',
          'the end of the period, in the same form as --since; a date includes that day',
        )
        .option('--account <account>', 'show only the calls of this account'),
    ),
  );

export type WhoOptions = OptionsOf<typeof defineCommand, 'account' | 'since' | 'until' | 'day'> &
  Pick<FilterOptions, 'key'>;

export function registerWho(audit: Command): void {
  defineCommand(audit).action(async (key, { json, ...options }) => {
    const period = describePeriod(periodOf(options, Date.now()));
    const users = await usersOf({ ...options, key });
    if (json) printJson({ Users: users });
    else if (users.length > 0) printTable(HEAD, users.map(cells));
    if (users.length > 0) return;
    (json ? printNotice : print)(
      `The log has no such call on ${key} ${period}. It does not list requests that failed authentication.`,
    );
  });
}

const HEAD = ['CALLS', 'LAST', 'PRINCIPAL', 'ACCESS KEY', 'NAME', 'FROM', 'OPERATIONS', 'ORIGIN'];
const cells = (user: User): readonly string[] => [
  String(user.Calls),
  user.Last,
  asWord(user.Principal),
  user.AccessKeyId ?? '-',
  unpadded(user.AccessKeyName ?? '-'),
  addressText(user.SourceIPAddress),
  Object.entries(user.Operations)
    .map(([name, count]) => `${name} ${count}`)
    .join(', '),
  originLabel(user) ?? '-',
];

/**
 * Returns the callers of a key, bucket or object, most frequent first. Rejects with a Failure if the log does
 * not contain that name.
 */
export async function usersOf(options: WhoOptions): Promise<readonly User[]> {
  const users = await selectUsers(options);
  const names = (await actsAsTenant(options)) ? new Map<string, string>() : await keyNames(options.data);
  return users
    .toSorted((a, b) => b.Calls - a.Calls)
    .map((user) => {
      const name = names.get(user.AccessKeyId ?? '');
      return name === undefined ? user : { ...user, AccessKeyName: name };
    });
}

/**
 * Counts the callers that `who` selects. A name without an @ is tried as a single sign-on user, then as an
 * account.
 */
async function selectUsers({ who, ...options }: WhoOptions): Promise<readonly User[]> {
  if (who !== undefined && isSsoUserName(who)) {
    const ofPerson = await countUsers({ ...options, who });
    ofPerson.forEach(warnIfSeveralPeople(who));
    if (ofPerson.length > 0 || who.includes('@')) return ofPerson;
  }
  // A search for a user or role fails if the log cannot have that name.
  const isUserOrRole = who !== undefined && parsePerson(who)?.principal !== undefined;
  return entriesOfPerson(options.data, who, await countUsers({ ...options, ...(isUserOrRole && { who }) }));
}

async function countUsers(options: WhoOptions): Promise<readonly User[]> {
  const users = new Map<string, User>();
  await addJournalAdvice(async () => {
    const counts = (await actsAsTenant(options))
      ? (await TenantLog.open(options)).countByCaller()
      : callsInFolder(options);
    for await (const each of counts) count(each, users);
  });
  return [...users.values()];
}

async function* callsInFolder(options: WhoOptions): AsyncGenerator<EventCount> {
  const filter = await makeFilter(options.data, options, Date.now());
  let isEmpty = true;
  for await (const entry of filter.log.find(filter)) {
    const parsed = parseEvent(entry);
    if (isOwnerCopy(parsed.envelope)) continue;
    const event = filter.summarize(parsed);
    isEmpty = false;
    yield { ...event, Count: 1, First: event.Time, Last: event.Time };
  }
  if (isEmpty) await filter.requireKnown();
}

function count(calls: EventCount, users: Map<string, User>): void {
  const {
    Principal = '',
    SourceIPAddress = '',
    AccessKeyId,
    OperatorCredential,
    Person,
    PersonSubject,
    PersonVia,
    Count,
  } = calls;
  const First = new Date(calls.First).toISOString();
  const Last = new Date(calls.Last).toISOString();
  const caller = {
    Principal,
    ...(AccessKeyId !== undefined && { AccessKeyId }),
    ...(OperatorCredential !== undefined && { OperatorCredential }),
    ...(Person !== undefined && PersonSubject !== undefined && { Person, PersonSubject }),
    ...(PersonVia !== undefined && { PersonVia }),
    SourceIPAddress,
  };
  const user = users.getOrInsert(JSON.stringify(caller), {
    ...caller,
    Calls: 0,
    Operations: {},
    First,
    Last,
  });
  const operation = operationLabel(calls);
  user.Calls += Count;
  user.Operations[operation] = (user.Operations[operation] ?? 0) + Count;
  // Concurrent calls can be logged out of time order.
  if (First < user.First) user.First = First;
  if (Last > user.Last) user.Last = Last;
}

/**
 * Returns the names of the named access keys, by key ID. The result is empty if the server is not running.
 */
async function keyNames(data: string): Promise<ReadonlyMap<string, string>> {
  const listed = await callOperatorIfRunning(data, 'ListAccessKeys', {});
  return new Map(
    (listed?.AccessKeys ?? []).flatMap(({ AccessKeyId, Name }) =>
      Name === undefined ? [] : [[AccessKeyId, Name]],
    ),
  );
}
