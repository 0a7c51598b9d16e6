import type { Command } from 'commander';
import type { ListedKeyAccess } from '../../services/kms/operator/list-key-access.ts';
import { callOperator } from '../operator-client.ts';
import { print, printJson, printTable } from '../output.ts';
import { addServerOptions } from '../program.ts';

export function registerWhoCan(policy: Command): void {
  const command = policy
    .command('who-can')
    .description('list who could do something with a key, and the conditions that remain')
    .argument('<action>', 'such as kms:Decrypt')
    .argument('<key>', 'its ARN, id or alias');
  addServerOptions(command).action(
    async (Action: string, Key: string, { data, json }: { data: string; json?: boolean }) => {
      const listed = await callOperator<ListedKeyAccess>(data, 'ListKeyAccess', { Action, Key });
      if (json) printJson(listed);
      else if (listed.Access.length === 0) print(`No principal can perform ${Action} on ${listed.KeyArn}.`);
      else
        printTable(
          ['PRINCIPAL', 'CONDITIONS'],
          listed.Access.map(({ Principal, Conditions }) => [Principal, Conditions.join('; ') || 'none']),
        );
    },
  );
}
