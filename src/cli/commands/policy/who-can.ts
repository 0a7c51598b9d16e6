/** `lockholm policy who-can`: lists the principals that can perform an action on a resource. */

import { conditionsOf, howOf, truncationText, waitingKeyText } from '@lockholm/base/aws/access-entries';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import { PERSON_HELP, parsePerson } from '@lockholm/custody-rules/person-name';
import { SUBJECT_HELP } from '@lockholm/custody-rules/subject-name';
import { type Command, InvalidArgumentError } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { addProfileOptions } from '../../client/api-profile.ts';
import { actsAsTenant, requireRole } from '../../client/custody-connection.ts';
import { callOperator } from '../../client/operator-client.ts';
import { entriesOfPerson } from '../../client/person-filter.ts';
import { addServerOptions } from '../../program/program.ts';
import { Failure } from '../../terminal/failure.ts';
import { print, printJson, printNotice, printTable } from '../../terminal/output.ts';

const OPEN_TO_ALL = ['anybody', 'any account'];

function parseAction(given: string): string {
  if (/^\w+:\w+$/.test(given)) return given;
  throw new InvalidArgumentError(
    'It takes one action with its service, such as kms:Decrypt or s3:GetObject.',
  );
}

export function registerWhoCan(policy: Command): void {
  const command = policy
    .command('who-can')
    .summary('List who can perform an action on a key or bucket')
    .description(
      'List who can perform an action on a key or bucket. The list includes principals who could grant themselves the permission. For an action that reads, it also includes those who can read the same data with another action or key. With a profile, you can ask about your own account’s resources, and other accounts appear as whole accounts.',
    )
    .argument('<action>', 'the action, such as kms:Decrypt or s3:GetObject', parseAction)
    .argument('<subject>', `${SUBJECT_HELP}; or a volume or snapshot`)
    .option('--who <name>', `show only ${PERSON_HELP}`)
    .addHelpText('after', '\nExit code 1: the command failed, or the list is incomplete.');
  addServerOptions(addProfileOptions(command)).action(async (Action, Subject, options) => {
    const { data, json, who } = options;
    const isTenant = await actsAsTenant(options);
    if (!isTenant) requireRole(data);
    const listed = isTenant
      ? await (await ApiClient.open(options)).call(model, 'ListAccess', { Action, Subject })
      : await callOperator(data, 'ListAccess', { Action, Subject });
    const { Arn, IsTruncated, UnexaminedAccounts } = listed;
    const Access = await selectEntries(listed, data, who, isTenant);
    const WaitingKeys = await selectWaitingKeys(listed, data, who);
    if (json)
      printJson({
        Arn,
        Access: Access.map(({ Grant: _, ...entry }) => entry),
        IsTruncated,
        UnexaminedAccounts,
        WaitingKeys,
      });
    else if (Access.length > 0)
      printTable(
        ['PRINCIPAL', 'HOW', 'CONDITIONS'],
        Access.map((entry) => [entry.Principal, howOf(entry), conditionsOf(entry)]),
      );
    else if (!IsTruncated)
      print(
        `No principal${who === undefined ? '' : ` that matches ${who}`} can perform ${Action} on ${Arn}.`,
      );
    if (!json) printWaitingKeys(WaitingKeys);
    if (IsTruncated) throw new Failure(truncationText(listed));
  });
}

function printWaitingKeys(keys: model.ListAccessResponse['WaitingKeys'] = []): void {
  for (const { Principal, CanResume, HasWorkingKey } of keys)
    print(`${waitingKeyText(Principal, CanResume)}${HasWorkingKey ? ' Another key of theirs works.' : ''}`);
}

/** `who` may be a principal that only the table has, so both lists are searched together. */
async function selectWaitingKeys(
  { Access, WaitingKeys }: model.ListAccessResponse,
  data: string,
  who: string | undefined,
): Promise<model.ListAccessResponse['WaitingKeys']> {
  if (WaitingKeys === undefined) return undefined;
  const named = new Set(await entriesOfPerson(data, who, [...Access, ...WaitingKeys]));
  return WaitingKeys.filter((key) => named.has(key));
}

/** Returns the entries that `who` names, and those that may include that principal. */
async function selectEntries(
  { Account, Access }: model.ListAccessResponse,
  data: string,
  who: string | undefined,
  isTenant: boolean,
): Promise<readonly model.AccessEntry[]> {
  const { account = Account } = parsePerson(who ?? '') ?? {};
  // A tenant sees other accounts only as a whole, and cannot see to whom they have passed their access on.
  const isOutsider = isTenant && account !== Account && account !== 'anybody';
  const outsiders = Access.filter(({ Principal }) => parsePerson(Principal)?.account !== Account);
  if (isOutsider) return outsiders;
  const named = new Set(await entriesOfPerson(data, who, Access));
  if (isTenant && account === Account && named.size === 0 && outsiders.length > 0) {
    printNotice(`These can pass their access on to ${who}. Only the operator can see whether they have.`);
    return outsiders;
  }
  return Access.filter((entry) => named.has(entry) || OPEN_TO_ALL.includes(entry.Principal));
}
