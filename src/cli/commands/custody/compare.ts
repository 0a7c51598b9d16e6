/**
 * `lockholm custody compare`: prints a table of the encryption options, and of who could read the data with
 * each option.
 *
 * In the server's response, `Options` are the encryption options (the table's rows), and `Parties` are the
 * people and organizations (its columns).
 */

import type { Command } from 'commander';
import type { CompareEncryptionResponse } from '../../../base/aws/shapes/lockholm.ts';
import { paragraph, splitTable, textTable } from '../../../base/text/text-layout.ts';
import { firstConcern, WHY_HSMS_DO_NOT_HELP } from '../../../custody/levels.ts';
import { isUndeclared, setUpText } from '../../../custody/set-up-text.ts';
import { addProfileOptions } from '../../client/api-profile.ts';
import { withTarget } from '../../client/command-line.ts';
import { type CustodyOptions, callCustody, isTenant } from '../../client/custody-connection.ts';
import { addServerOptions } from '../../program/program.ts';
import { print, printJson, quoteForShell } from '../../terminal/output.ts';
import { nextParagraphs } from './ask.ts';

/** The line width if the output is not a terminal. */
const PIPE_WIDTH = 120;

export function registerCompare(custody: Command): void {
  const command = custody
    .command('compare')
    .summary('Compare the encryption options by who can read the data')
    .description(
      'Compare the encryption options by who can read the data. Each option is evaluated for a new key on this server.',
    );
  addServerOptions(addProfileOptions(command)).action(async (options) => {
    const found = await callCustody(options, 'CompareEncryption', {});
    if (options.json) return printJson(found);
    const width = process.stdout.columns ?? PIPE_WIDTH;
    const names = found.Options.map(({ Subject }) => Subject).join(', ');
    const lines = [
      ...found.Warnings.flatMap((warning) => [...paragraph(`WARNING: ${warning}`, width), '']),
      `Who can read the data of account ${found.Account} without your cooperation?`,
      ...(isTenant(options)
        ? []
        : ['This account was created with the server. For another account, use its --profile.']),
      ...(isUndeclared(found.SetUp) ? [] : paragraph(setUpText(found.SetUp), width)),
      '',
      ...splitTable(comparisonRows(found), 2, width).flatMap((table) => [...textTable(table, width), '']),
      ...paragraph(found.Conclusion, width),
      '',
      ...(await nextStepLines(found, options, width)),
      ...paragraph(WHY_HSMS_DO_NOT_HELP, width),
      '',
      ...paragraph(found.Supposed.join(' '), width),
      ...paragraph(
        `To explain another answer: lockholm custody ask WHO OPTION. The options are ${names}.`,
        width,
      ),
    ];
    print(lines.join('\n'));
  });
}

/**
 * Returns the recommended next step. It uses the same API call as `custody ask`, so the two commands always
 * agree.
 */
async function nextStepLines(found: CompareEncryptionResponse, options: CustodyOptions, width: number) {
  const { Actor: Who = '', Name = '' } = found.Parties[firstConcern(found)] ?? {};
  const Subject = found.Options[0]?.Subject ?? '';
  const answer = await callCustody(options, 'AskCustody', { Who, Subject });
  if (answer.After === undefined) return [];
  const who = quoteForShell(Who.startsWith('authority:') ? Name : Who);
  return [
    `About the column “${Name}”:`,
    ...nextParagraphs(answer, 'For the commands:').flatMap((text) => paragraph(text, width)),
    `  ${withTarget(`lockholm custody ask ${who} ${quoteForShell(Subject)} --steps`, options)}`,
    '',
  ];
}

/** Returns the cells of the comparison, with the header first. */
const comparisonRows = ({ Parties, Options }: CompareEncryptionResponse): readonly (readonly string[])[] => [
  ['', 'Encryption option', ...Parties.map(({ Name }) => Name)],
  ...Options.map(({ Name, Ratings }, index) => [
    String(index + 1),
    Name,
    ...Ratings.map(({ Answer }) => Answer),
  ]),
];
