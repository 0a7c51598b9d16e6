import type { Command } from 'commander';
import type { CheckpointFacts } from '../../operator/tree/operations.ts';
import { witnessName } from '../../platform/audit/tree/contract.ts';
import { callOperator } from '../operator-client.ts';
import { printFacts, printJson } from '../output.ts';
import { addServerOptions } from '../program.ts';

export function registerCheckpoint(audit: Command): void {
  const command = audit
    .command('checkpoint')
    .description('sign a checkpoint of the log now, and show the key that witnesses and tenants need');
  addServerOptions(command).action(async ({ data, json }: { data: string; json?: boolean }) => {
    const checkpoint = await callOperator<CheckpointFacts>(data, 'CreateCheckpoint', {});
    if (json) return printJson(checkpoint);
    printFacts([
      ['origin', checkpoint.Origin],
      ['key', checkpoint.Key],
      ['checkpoint', ...checkpointLines(checkpoint)],
    ]);
  });
}

export const checkpointLines = ({ Size, Root, Signed, Witnesses }: CheckpointFacts): readonly string[] => [
  `${Size} entries, signed ${Signed}, root ${Root}`,
  ...Witnesses.map(({ Key, Problem }) =>
    Problem === undefined
      ? `cosigned by ${witnessName(Key)}`
      : `NOT cosigned by ${witnessName(Key)}: ${Problem}`,
  ),
];
