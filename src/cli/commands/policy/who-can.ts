/** `lockholm policy who-can`: lists the principals that can perform an action on a resource. */

import { type Command, InvalidArgumentError } from 'commander';
import { PERSON_HELP } from '../../../custody/person-name.ts';
import { SUBJECT_HELP } from '../../../custody/subject-name.ts';
import { callOperator } from '../../client/operator-client.ts';
import { entriesOfPerson } from '../../client/person-filter.ts';
import { addServerOptions } from '../../program/program.ts';
import { print, printJson, printTable } from '../../terminal/output.ts';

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
      'List who can perform an action on a key or bucket. The list includes principals who could grant themselves the permission.',
    )
    .argument('<action>', 'the action, such as kms:Decrypt or s3:GetObject', parseAction)
    .argument('<subject>', `${SUBJECT_HELP}; or a volume or snapshot`)
    .option('--who <name>', `show only ${PERSON_HELP}`);
  addServerOptions(command).action(async (Action, Subject, { data, json, who }) => {
    const { Arn, Access } = await callOperator(data, 'ListAccess', { Action, Subject });
    const named = new Set(await entriesOfPerson(data, who, Access));
    // Also keep the access that is open to everyone, because the named principal has it too.
    const listed = {
      Arn,
      Access: Access.filter((entry) => named.has(entry) || OPEN_TO_ALL.includes(entry.Principal)),
    };
    if (json) printJson({ Arn, Access: listed.Access.map(({ Grant: _, ...entry }) => entry) });
    else if (listed.Access.length === 0)
      print(
        `No principal${who === undefined ? '' : ` that matches ${who}`} can perform ${Action} on ${listed.Arn}.`,
      );
    else
      printTable(
        ['PRINCIPAL', 'HOW', 'CONDITIONS'],
        listed.Access.map(({ Principal, Through, Grant, Conditions }) => [
          Principal,
          [...Through, ...(Grant ? ['by a grant'] : [])].join(', then ') || 'directly',
          Conditions.join('; ') || 'none',
        ]),
      );
  });
}
