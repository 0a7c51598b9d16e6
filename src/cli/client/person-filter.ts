import { didYouMean } from '@lockholm/base/text/did-you-mean';
import { isPerson, PERSON_HELP, parsePerson } from '@lockholm/custody-rules/person-name';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { callOperatorIfRunning } from './operator-client.ts';

/**
 * Filters entries by the principal that `--who` names: a user, a role, or an account by id or name. Account
 * names are resolved by the running server on `data`. Rejects with a Failure for an unknown name.
 */
export async function entriesOfPerson<Entry extends { readonly Principal: string }>(
  data: string,
  who: string | undefined,
  entries: readonly Entry[],
): Promise<readonly Entry[]> {
  if (who === undefined) return entries;
  const person = parsePerson(who);
  if (person !== undefined) return entries.filter(({ Principal }) => isPerson(person, Principal));
  // `who` may also be a principal exactly as an entry shows it.
  const printed = entries.filter(({ Principal }) => Principal === who);
  if (printed.length > 0) return printed;
  const { Accounts = [] } = (await callOperatorIfRunning(data, 'ListAccounts', {})) ?? {};
  const named = Accounts.filter(({ Name }) => who === Name || who.startsWith(`${Name} (`));
  if (named.length > 0)
    return entries.filter(({ Principal }) =>
      named.some(({ AccountId }) => isPerson({ account: AccountId }, Principal)),
    );
  if (who === 'you')
    throw new Failure('In a custody report, "you" is the owner. Give the id of its account.', EXIT_USAGE);
  const hint = didYouMean(
    who,
    Accounts.map(({ Name }) => Name),
  );
  throw new Failure(`No account is called ${who}${hint}. Name ${PERSON_HELP}.`, EXIT_USAGE);
}
