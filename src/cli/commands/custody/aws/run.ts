/**
 * The main flow of `lockholm custody aws`, which reports who can read the data in AWS accounts. It evaluates
 * live accounts, AWS responses that an earlier run has saved (a recording), or a demo, writes the requested
 * outputs, and sets the exit code.
 */

import { access, open, readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { leastPolicy, policyWarning } from '../../../../client-tools/aws-report/collect/least-policy.ts';
import { Recording, RecordingError } from '../../../../client-tools/aws-report/collect/recording.ts';
import { RegionError, surveyAccount } from '../../../../client-tools/aws-report/collect/survey.ts';
import { demoRecording } from '../../../../client-tools/aws-report/demo.ts';
import { findingKinds } from '../../../../client-tools/aws-report/evaluate/findings.ts';
import {
  type AwsCheck,
  type AwsReport,
  buildAwsReport,
  parseAwsCheck,
  runAwsCheck,
} from '../../../../client-tools/aws-report/evaluate/report.ts';
import {
  needsTags,
  parseSelector,
  type Selection,
  SelectionError,
} from '../../../../client-tools/aws-report/evaluate/selection.ts';
import { awsCsv } from '../../../../client-tools/aws-report/render/csv.ts';
import { awsPage } from '../../../../client-tools/aws-report/render/page.ts';
import { levelStyles } from '../../../../custody/levels.ts';
import { EXIT_USAGE, Failure } from '../../../terminal/failure.ts';
import { printJson, printLines, printNotice } from '../../../terminal/output.ts';
import type { AwsOptions } from './options.ts';
import { awsSummary } from '../../../../client-tools/aws-report/render/summary.ts';

/** The line width if the output is not a terminal. */
const PIPE_WIDTH = 100;

export async function runAws(options: AwsOptions): Promise<void> {
  if (options.printPolicy) {
    printJson(leastPolicy());
    return printNotice(`Warning: ${policyWarning}`);
  }
  const checks = new Map((options.failIf ?? []).map((text) => [text, requireCheck(text)]));
  // Check the output folders first, so that a typo does not waste a long run.
  for (const file of [options.save, options.html, options.csv]) if (file) await access(dirname(file));
  const { recording, report } = await examine(options).catch((error: unknown) => {
    const isUsage = error instanceof RegionError || error instanceof SelectionError;
    throw isUsage ? new Failure(error.message, EXIT_USAGE) : error;
  });
  if (options.save) await writePrivately(options.save, await recording.format());
  if (options.html) await writePrivately(options.html, awsPage(report));
  if (options.csv) await writePrivately(options.csv, awsCsv(report));
  if (options.json) printJson(report);
  else printLines(awsSummary(report, process.stdout.columns ?? PIPE_WIDTH, options.html));
  if (checks.size > 0) enforce(report, checks);
  else if (report.level && !report.isDemo) process.exitCode = levelStyles[report.level].exitCode;
}

/**
 * Writes a file that only its owner may read, even if it existed before. Reports reveal an account's
 * weaknesses.
 */
async function writePrivately(path: string, text: string): Promise<void> {
  await using file = await open(path, 'w', 0o600);
  if ((await file.stat()).isFile()) await file.chmod(0o600);
  await file.writeFile(text);
}

function requireCheck(text: string): AwsCheck {
  const check = parseAwsCheck(text);
  if (check) return check;
  throw new Failure(
    `--fail-if takes permanently, until-revoked, or one of ${findingKinds.join(', ')}.`,
    EXIT_USAGE,
  );
}

async function examine(options: AwsOptions): Promise<{ recording: Recording; report: AwsReport }> {
  const selection = parseSelection(options);
  // Always collect tags for `--save`, so that a later run can select resources by tag.
  const reading = { withTags: Boolean(options.save || (selection && needsTags(selection))) };
  const replay = async (recording: Recording) => {
    const { head } = recording;
    const surveys = await Promise.all(head.accounts.map((each) => surveyAccount(recording, each, reading)));
    return { recording, head, surveys };
  };
  const baseline = options.baseline ? await replay(await readRecording(options.baseline)) : undefined;
  const { recording, surveys } =
    options.demo || options.from
      ? await replay(options.from ? await readRecording(options.from) : demoRecording())
      : await (await import('../../../../client-tools/aws-report/collect/live.ts')).examineLive(options, reading);
  return { recording, report: buildAwsReport(recording.head, surveys, { selection, baseline }) };
}

const parseSelection = ({ only = [], except = [] }: AwsOptions): Selection | undefined =>
  only.length + except.length > 0
    ? { only: only.map(parseSelector), except: except.map(parseSelector) }
    : undefined;

async function readRecording(file: string): Promise<Recording> {
  try {
    return Recording.parse(await readFile(file, 'utf8'));
  } catch (error) {
    throw error instanceof RecordingError ? new Failure(`${file}: ${error.message}`, EXIT_USAGE) : error;
  }
}

/** Throws a Failure if a `--fail-if` condition is met (exit code 3), or cannot be ruled out (exit code 4). */
function enforce(report: AwsReport, checks: ReadonlyMap<string, AwsCheck>): void {
  const byCode = Map.groupBy(checks, ([, check]) => runAwsCheck(report, check));
  for (const [code, words] of [
    [3, `A condition is met${report.baseline ? ' by what is new or worse' : ''}`],
    [4, 'Not everything could be examined, so this cannot be ruled out'],
  ] as const) {
    const failed = byCode.get(code);
    if (failed) throw new Failure(`${words}: ${failed.map(([text]) => text).join(', ')}.`, code);
  }
}
