import type { Command } from 'commander';
import { setUpWords } from '../../core/set-up-words.ts';
import type { CompareEncryptionResponse } from '../../core/shapes/lockholm.ts';
import { addProfileOptions } from '../api-profile.ts';
import { print, printJson } from '../output.ts';
import { addServerOptions } from '../program.ts';
import { paragraph, textTable } from '../text-layout.ts';
import { type CustodyOptions, callCustody, isTenant } from './connection.ts';

const PIPE_WIDTH = 120;

export function registerCompare(custody: Command): void {
  const command = custody
    .command('compare')
    .description('which way to encrypt keeps whom out: a new key of each kind, judged on this server');
  addServerOptions(addProfileOptions(command)).action(async (options: CustodyOptions) => {
    const found = await callCustody(options, 'CompareEncryption', {});
    if (options.json) return printJson(found);
    const width = process.stdout.columns ?? PIPE_WIDTH;
    const names = found.Ways.map(({ Subject }) => Subject).join(', ');
    const lines = [
      ...found.Warnings.flatMap((warning) => [...paragraph(`WARNING: ${warning}`, width), '']),
      `Can they read the data of account ${found.Account} without you?`,
      ...(isTenant(options) ? [] : ['This is the first account. For another one, use its --profile.']),
      ...paragraph(setUpWords(found.SetUp), width),
      '',
      ...textTable(comparisonRows(found), width),
      '',
      ...paragraph(found.Conclusion, width),
      '',
      ...paragraph(found.Supposed.join(' '), width),
      ...paragraph(
        `For a path and the next step: lockholm custody ask WHO WAY. The ways are ${names}.`,
        width,
      ),
    ];
    print(lines.join('\n'));
  });
}

/** Returns the cells of the comparison, with the header first. */
const comparisonRows = ({ Parties, Ways }: CompareEncryptionResponse): readonly (readonly string[])[] => [
  ['', 'Way to encrypt', ...Parties.map(({ Name }) => Name)],
  ...Ways.map(({ Name, Ratings }, index) => [
    String(index + 1),
    Name,
    ...Ratings.map(({ Answer }) => Answer),
  ]),
];
