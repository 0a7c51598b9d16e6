/** The names and ids that people type. The server checks ids too, but answers with a regular expression. */

import { type Command, InvalidArgumentError } from 'commander';
import { parseAccountId } from '../base/ids.ts';
import type { Target } from './command-line.ts';
import { EXIT_USAGE, Failure } from './failure.ts';
import type * as operatorClient from './operator-client.ts';

export const ACCOUNT_HELP = 'the account’s name or 12-digit ID';

/** main.ts supplies this, so that a command without an account does not load the client. */
type LoadClient = () => Promise<typeof operatorClient>;

/**
 * Replaces the name in each argument or option called `account` by the account's id, before the command runs.
 */
export function resolveAccountNames(program: Command, loadClient: LoadClient): void {
  program.hook('preAction', async (_, command) => {
    const { account, ...target } = command.opts() as Target & { readonly account?: string };
    if (typeof account === 'string') {
      // `givenFlags` skips an option that has lost its source.
      const source = command.getOptionValueSource('account');
      command.setOptionValueWithSource('account', await findAccountId(account, target, loadClient), source);
    }
    const index = command.registeredArguments.findIndex((each) => each.name() === 'account');
    const given: unknown = command.processedArgs[index];
    if (typeof given === 'string')
      command.processedArgs[index] = await findAccountId(given, target, loadClient);
  });
}

/**
 * An id always means itself, even if another account has it as its name. Rejects unless one account has the
 * name.
 */
async function findAccountId(
  given: string,
  { data, profile, endpointUrl }: Target,
  loadClient: LoadClient,
): Promise<string> {
  if (parseAccountId(given) !== undefined) return given;
  const { askServer } = await loadClient();
  const listed = data && !profile && !endpointUrl ? await askServer(data, 'ListAccounts', {}) : undefined;
  if (listed === undefined)
    throw new Failure(
      `Give the twelve digits of ${given}. Only the operator of a running server can use names.`,
      EXIT_USAGE,
    );
  const [id, ...others] = listed.Accounts.filter(({ Name }) => Name === given).map((each) => each.AccountId);
  if (id === undefined)
    throw new Failure(`There is no account ${given}. To list them: lockholm account list`, EXIT_USAGE);
  if (others.length === 0) return id;
  throw new Failure(
    `Several accounts are named ${given}. Give one of ${[id, ...others].join(', ')}.`,
    EXIT_USAGE,
  );
}

export function parseOrderArgument(given: string): string {
  if (/^[0-9a-f]{12}$/.test(given)) return given;
  throw new InvalidArgumentError('It takes an id of twelve characters. To list them: lockholm orders list');
}
