/**
 * Resolves the account names and validates the ids of legal orders in command-line arguments. The server
 * validates ids too, but its error messages only show a regular expression.
 */

import { parseAccountId } from '@lockholm/base/ids';
import { type Command, type CommandUnknownOpts, InvalidArgumentError } from 'commander';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import type { Target } from './command-line.ts';
import type * as operatorClient from './operator-client.ts';

export const ACCOUNT_HELP = 'the account’s name or 12-digit ID';

/**
 * Loads the operator client. main.ts supplies this, so that a command without an account argument does not
 * load it.
 */
type LoadClient = () => Promise<typeof operatorClient>;

/**
 * Replaces the name in each argument or option called `account` by the account's id, before the command runs.
 */
export function resolveAccountNames(program: Command, loadClient: LoadClient): void {
  program.hook('preAction', async (_, command) => {
    const { account } = command.opts() as { readonly account?: string };
    if (typeof account === 'string') {
      // Keep the option's source, because `givenFlags` only returns options whose source is the command line.
      const source = command.getOptionValueSource('account');
      command.setOptionValueWithSource('account', await findAccountId(account, command, loadClient), source);
    }
    const index = command.registeredArguments.findIndex((each) => each.name() === 'account');
    const given: unknown = command.processedArgs[index];
    if (typeof given === 'string')
      command.processedArgs[index] = await findAccountId(given, command, loadClient);
  });
}

/**
 * Returns the id of the account with this name or id. An id takes precedence over another account's name.
 * Rejects with a Failure unless exactly one account matches.
 */
async function findAccountId(
  given: string,
  command: CommandUnknownOpts,
  loadClient: LoadClient,
): Promise<string> {
  if (parseAccountId(given) !== undefined) return given;
  const { callOperatorIfRunning } = await loadClient();
  const { data, profile, endpointUrl } = command.opts() as Target;
  const usesSocket = data && !profile && !endpointUrl;
  // A command that calls the public APIs must not take an account's id from another server.
  if (usesSocket && command.options.some(({ long }) => long === '--profile'))
    await (await import('./api-profile.ts')).requireChosenFolder(data);
  const listed = usesSocket ? await callOperatorIfRunning(data, 'ListAccounts', {}) : undefined;
  if (listed === undefined)
    throw new Failure(
      `${given} is not an account ID, which has twelve digits. Only the operator of a running server can use names.`,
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
