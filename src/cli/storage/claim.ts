import type { Command } from 'commander';
import { callOperator } from '../operator-client.ts';
import { print, printJson } from '../output.ts';
import { addServerOptions } from '../program.ts';

export function registerClaim(storage: Command): void {
  const command = storage
    .command('claim')
    .description(
      'resume deletions from the bucket of --objects, once all other copies of this server are gone',
    );
  addServerOptions(command).action(async ({ data, json }: { data: string; json?: boolean }) => {
    await callOperator(data, 'ClaimStorage', {});
    if (json) printJson({});
    else print('This server owns the prefix. Other copies of it may now lose their objects.');
  });
}
