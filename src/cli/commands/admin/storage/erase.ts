import type { Command } from 'commander';
import { callOperator } from '../../../client/operator-client.ts';
import { addServerOptions } from '../../../program/program.ts';
import { print, printJson } from '../../../terminal/output.ts';

/** Registers `lockholm admin storage erase`. */
export function registerErase(storage: Command): void {
  const command = storage
    .command('erase')
    .summary('Erase the data keys of deleted and overwritten objects from the database')
    .description(
      'Erase the data keys of deleted and overwritten objects from the database. Writes are paused while this runs.',
    );
  addServerOptions(command).action(async ({ data, json }) => {
    const answer = await callOperator(data, 'EraseStorage', {});
    if (json) printJson(answer);
    else if (answer.HasHistory)
      print(
        'Nothing was erased: PostgreSQL keeps deleted rows in its history. Custody reports count their keys until its declared retention has passed from now.',
      );
    else print('The keys of deleted and replaced objects are erased. Earlier backups still have them.');
  });
}
