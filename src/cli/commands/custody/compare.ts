/**
 * `lockholm custody compare`: prints who could read the data with each encryption option.
 *
 * In the server's response, `Options` are the encryption options, and `Parties` are the people and
 * organizations.
 */

import type { CompareEncryptionResponse } from '@lockholm/base/aws/shapes/lockholm';
import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import { paragraph } from '@lockholm/base/text/text-layout';
import { limitLines, mergedAnswerTable } from '@lockholm/custody-report/present/terminal';
import {
  defineTerms,
  firstConcern,
  groupByAnswers,
  WHY_HSMS_DO_NOT_HELP,
} from '@lockholm/custody-rules/levels';
import { optionPrice } from '@lockholm/custody-rules/prices';
import { isUndeclared, setUpText } from '@lockholm/custody-rules/set-up-text';
import type { Command } from 'commander';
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
    const next = await nextStepLines(found, options, width);
    const lines = [
      ...found.Warnings.flatMap((warning) => [...paragraph(`WARNING: ${warning}`, width), '']),
      `Who can read the data of account ${found.Account} without your cooperation?`,
      ...(isTenant(options)
        ? []
        : [
            `${found.Account === FIRST_ACCOUNT ? 'This account was created with the server. ' : ''}For another account, use its --profile.`,
          ]),
      ...(isUndeclared(found.SetUp) ? [] : paragraph(setUpText(found.SetUp), width)),
      '',
      ...comparisonLines(found, width),
      ...paragraph(found.Conclusion, width),
      '',
      ...next,
      ...defineTerms([found.Conclusion, ...next]).flatMap((text) => [...paragraph(text, width), '']),
      ...paragraph(WHY_HSMS_DO_NOT_HELP, width),
      '',
      ...paragraph(found.Supposed.join(' '), width),
      'To explain another answer: lockholm custody ask WHO option:NAME',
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
  if (answer.After === undefined && answer.Impact.length === 0) return [];
  const who = quoteForShell(Who.startsWith('authority:') ? Name : Who);
  return [
    `About “${Name}”:`,
    ...nextParagraphs(answer, 'For the commands:').flatMap((text) => paragraph(text, width)),
    `  ${withTarget(`lockholm custody ask ${who} ${quoteForShell(Subject)} --steps`, options)}`,
    '',
  ];
}

/** Returns a table of answers for each set of options with the same answers. */
function comparisonLines({ Parties, Options }: CompareEncryptionResponse, width: number): readonly string[] {
  const tables = groupByAnswers(Options, ({ Ratings }) => Ratings).flatMap((same) => {
    const parties = (same[0]?.Ratings ?? []).map((rating, i) => ({
      ...rating,
      Name: Parties[i]?.Name ?? '',
    }));
    return [
      ...same.map((option) => {
        const price = optionPrice(option);
        return `${option.Name} [${option.Subject}]${price && `, ${price}`}`;
      }),
      ...mergedAnswerTable(parties, width),
      '',
    ];
  });
  const levels = Options.flatMap(({ Ratings }) => Ratings.map(({ Level }) => Level));
  return [...tables, ...limitLines(levels, width), ''];
}
