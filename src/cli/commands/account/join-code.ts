/**
 * `lockholm account join-code`: prints the code with which an account's owner verifies a join file, the file
 * that gives the owner the server's URL and the account's access keys.
 */
import type { Command } from 'commander';
import { parseEndpoint } from '../../client/access-key-options.ts';
import { ACCOUNT_HELP } from '../../client/id-arguments.ts';
import { readCaBundle } from '../../client/new-access-key.ts';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { FOR_PROVIDERS } from '../../terminal/help-layout.ts';
import { print, printJson, printNotice } from '../../terminal/output.ts';
import { parsePath } from '../../terminal/path-argument.ts';

export function registerJoinCode(account: Command): void {
  const command = account
    .command('join-code')
    .helpGroup(FOR_PROVIDERS)
    .summary('Show the code that verifies an account’s join file')
    .description(
      'Show the code that verifies an account’s join file. A custodian runs this command and gives the code to the account owner.',
    )
    .argument('<account>', ACCOUNT_HELP)
    .option(
      '--url <url>',
      'the URL that the owner will pass to login --url; whatever serves that URL can see the account’s data',
      parseEndpoint,
    )
    .option('--ca <file>', 'the CA certificate that the owner will pass to login --ca', parsePath);
  addServerOptions(command).action(async (AccountId, { data, url, ca, json }) => {
    const found = await fetchJoinCode(data, AccountId, url, ca && readCaBundle(ca));
    if (json) printJson(found);
    else print(found.Code);
  });
}

/**
 * Fetches the join code from the server. Prints to standard error the details that a custodian (an approver
 * of operator actions) vouches for by giving the code to the owner.
 */
export async function fetchJoinCode(data: string, AccountId: string, Endpoint?: string, CaBundle?: string) {
  const found = await callOperator(data, 'GetJoinCode', { AccountId, Endpoint, CaBundle });
  printNotice(
    `At the request of ${found.Requester}, keys of account ${AccountId} at ${found.Endpoint} were encrypted to ${found.Recipient}.`,
  );
  if (!found.IsFirstRecipient)
    printNotice(
      'WARNING: The account has not always belonged to this recipient, so others may have keys of it. ' +
        'Give the code only to the tenant that owned the account before.',
    );
  return found;
}
