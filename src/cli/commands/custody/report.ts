/**
 * `lockholm custody report`: fetches the report on who can read the data, and prints it or saves it as HTML
 * or with the server's signature.
 */

import { resolve } from 'node:path';
import { replaceFileDurably } from '@lockholm/base/files/durable-file';
import { printable } from '@lockholm/base/text/printable';
import {
  assumptionNotes,
  summaryText,
  withDistinctAliases,
  worstParty,
} from '@lockholm/custody-report/present/terminal';
import {
  breachesOf,
  type Condition,
  ConditionError,
  parseCondition,
  reportPage,
} from '@lockholm/custody-report/report-analysis';
import { isHostingAssumed, packReport, type Report } from '@lockholm/custody-report/report-format';
import { isSafe } from '@lockholm/custody-rules/levels';
import { TABLE_LIMIT } from '@lockholm/custody-rules/limits';
import type { Command } from 'commander';
import { commandLine, type Target } from '../../client/command-line.ts';
import { addCustodyOptions, type CustodyOptions, callCustody } from '../../client/custody-connection.ts';
import { fetchReport } from '../../client/custody-report.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { print, printJson, printNotice } from '../../terminal/output.ts';
import { reportText } from './text.ts';

/** The exit code if a condition of `--fail-if` is met. */
const EXIT_BREACH = 3;

const defineCommand = (custody: Command) =>
  addCustodyOptions(
    custody
      .command('report')
      .argument(
        '[subject]',
        'a key (ID, ARN or alias/NAME), bucket, object (s3://BUCKET/KEY), volume, snapshot or HSM cluster ID (default: everything)',
      )
      .description('Report whether the hosting provider, governments and others can read your data')
      .option('--details', 'also show the history, declarations, assumptions and definitions')
      .option('--html <file>', 'write the report as a self-contained HTML page')
      .option('--signed <file>', 'write the report with the server’s signature, for lockholm custody verify')
      .option(
        '--fail-if <condition>',
        "exit with 3 if WHO has this level of access or more: 'WHO LEVEL', such as 'US government until-revoked'; may be repeated",
        (value: string, before: readonly string[]) => [...before, value],
        [],
      ),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerReport(custody: Command): void {
  defineCommand(custody).action(async (subject, options) => {
    const { json, html, failIf, details = false } = options;
    const conditions = failIf.map(parseFailIf);
    const report = await fetchReport(options, subject);
    if (json) printJson(packReport(report), 0);
    else
      print(reportText(withDistinctAliases(report), process.stdout.columns ?? PIPE_WIDTH, details, options));
    if (html !== undefined) {
      const page = reportPage(withDistinctAliases(report), await fetchWorstAnswer(options, subject, report));
      // The report is confidential, so only the file's owner may read it.
      await replaceFileDurably(resolve(html), page, 0o600);
      if (!json) print(`The report was written to ${resolve(html)}.`);
    }
    check(report, conditions);
  });
}

/** The line width if the output is not a terminal. */
const PIPE_WIDTH = 120;

/**
 * Prints one line about a key, bucket or other resource: who can read it, and the command that shows the full
 * report.
 *
 * Until the operator has declared who hosts the server, it prints only the command. The verdict would rest on
 * worst-case assumptions, which the full report lists and a single line cannot.
 */
export async function printSummary(options: CustodyOptions, subject: string, target: Target): Promise<void> {
  const { subjects, warnings, omitted, unknown, host } = await fetchReport(options, subject);
  for (const warning of warnings) printNotice(`WARNING: ${printable(warning)}`);
  const [found] = subjects;
  if (found === undefined) throw new Failure(omitted[0]?.reason ?? `${subject} is not in the report.`);
  const command = commandLine(target, 'custody', 'report', found.aliases[0] ?? found.name);
  if (isHostingAssumed(unknown, host)) return print(printable(`To see who can access it: ${command}`));
  print(printable(`${summaryText(found)} More: ${command}`));
  // Print the assumptions only for the answer "Only through", which means that a party needs the cooperation
  // of others. The summary omits the parties that have no access, so their answers need no caveat.
  if (found.answers.some(({ isMain, level }) => isMain && level === 'only-through'))
    for (const caveat of assumptionNotes([found])) print(printable(caveat));
  // The summary shows a safe answer if a party has "Only through", or if all parties have "No".
  const main = found.answers.filter(({ isMain }) => isMain).map(({ level }) => level);
  if (main.includes('only-through') || main.every(isSafe)) print(TABLE_LIMIT);
}

function parseFailIf(text: string): Condition {
  try {
    return parseCondition(text);
  } catch (error) {
    throw error instanceof ConditionError ? new Failure(error.message, EXIT_USAGE) : error;
  }
}

/** Fetches the worst answer about a single resource, with its next step, for the HTML page. */
async function fetchWorstAnswer(options: Options, Subject: string | undefined, report: Report) {
  const Who = report.subjects[0] && worstParty(report.subjects[0]);
  return Subject && Who ? callCustody(options, 'AskCustody', { Who, Subject }) : undefined;
}

/**
 * Throws a Failure if a condition holds. Also throws if a resource could not be evaluated, because that
 * resource might meet a condition.
 */
function check(report: Report, conditions: readonly Condition[]): void {
  const unevaluated = report.omitted.find(({ empty }) => !empty);
  if (conditions.length > 0 && unevaluated !== undefined)
    throw new Failure(
      `Some subjects could not be evaluated; the first is ${unevaluated.name}: ${unevaluated.reason}`,
    );
  const breaches = findBreaches(report, conditions);
  if (breaches.length === 0) return;
  const lines = breaches.map(({ condition, subject, answer }) => `${condition}: ${subject}: ${answer}`);
  throw new Failure(`A condition is met:\n${lines.map(printable).join('\n')}`, EXIT_BREACH);
}

function findBreaches(report: Report, conditions: readonly Condition[]) {
  try {
    return breachesOf(report, conditions);
  } catch (error) {
    throw error instanceof ConditionError ? new Failure(error.message, EXIT_USAGE) : error;
  }
}
