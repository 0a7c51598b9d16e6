import type { Command } from 'commander';
import type { ListedAccess } from '../../operator/operations/list-access.ts';
import { callOperator } from '../operator-client.ts';
import { print, printJson, printTable } from '../output.ts';
import { addServerOptions } from '../program.ts';

export function registerWhoCan(policy: Command): void {
  const command = policy
    .command('who-can')
    .description('list who could do something with a key or bucket, or give themselves permission to')
    .argument('<action>', 'such as kms:Decrypt or s3:GetObject')
    .argument('<subject>', 'a key by ARN, id or alias; a bucket; or s3://BUCKET/KEY');
  addServerOptions(command).action(
    async (Action: string, Subject: string, { data, json }: { data: string; json?: boolean }) => {
      const listed = await callOperator<ListedAccess>(data, 'ListAccess', { Action, Subject });
      if (json) printJson(listed);
      else if (listed.Access.length === 0) print(`No principal can perform ${Action} on ${listed.Arn}.`);
      else
        printTable(
          ['PRINCIPAL', 'HOW', 'CONDITIONS'],
          listed.Access.map(({ Principal, Through, Conditions }) => [
            Principal,
            Through.join(', then ') || 'directly',
            Conditions.join('; ') || 'none',
          ]),
        );
    },
  );
}
