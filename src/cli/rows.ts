import type { Command } from 'commander';
import { Failure } from './failure.ts';
import { callOperator } from './operator-client.ts';
import { print, printJson, printTable } from './output.ts';
import { addServerOptions, type ServerOptions } from './program.ts';

const RESTART = 'Restart the server, or every node.';

export function registerRows(program: Command): void {
  const rows = program.command('rows').description('find rows that were put back or removed in the database');
  addServerOptions(
    rows.command('check').description('compare the database with the audit log, and list the refused rows'),
  ).action(check);
}

async function check({ data, json }: ServerOptions): Promise<void> {
  const output = await callOperator(data, 'CheckRows', {});
  const { Count, Rows, Incomplete, Held, Digest } = output;
  if (json) printJson(output);
  else if (Count > 0)
    printTable(
      ['ROW IS', 'TABLE', 'ID'],
      Rows.map(({ Kind, Table, Id }) => [Kind, Table, Id]),
    );
  if (Count > 0 || Incomplete)
    throw new Failure(
      [
        `Rows that contradict the audit log: ${Count}.`,
        ...(Incomplete
          ? [
              'The record of their states is incomplete or was replaced, so other rows may be old or missing too.',
            ]
          : []),
        'Find out who can write to the database. Then put the right rows back, or restore a backup.',
        'Delete a revived row, and copy an old or missing one from a backup: docs/operate/refused-rows.md',
        `To use them as they are (digest ${Digest}), which may undo revocations: lockholm recover --rows ${Digest}`,
      ].join('\n'),
    );
  if (Held) throw new Failure(`No row is refused now, but some were at the start. ${RESTART}`);
  if (json) return;
  print('Every row that decides access agrees with the audit log.');
  print('Last uses and counts were not compared. If lockholm status names them, restart the server.');
}
