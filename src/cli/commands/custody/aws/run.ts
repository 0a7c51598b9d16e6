/**
 * The main flow of `lockholm custody aws`, which reports who can read the data in AWS accounts. It evaluates
 * live accounts, AWS responses that an earlier run has saved (a recording), or a demo, writes the requested
 * outputs, and sets the exit code.
 */

import { access, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { leastPolicy, policyWarning } from '@lockholm/custody-aws/collect/least-policy';
import {
  type AwsCheck,
  type AwsReport,
  examineAccounts,
  requireCheck,
  runAwsCheck,
} from '@lockholm/custody-aws/examine';
import { awsCsv, awsPage } from '@lockholm/custody-aws/formats';
import { levelStyles } from '@lockholm/custody-rules/levels';
import { Failure } from '../../../terminal/failure.ts';
import { askMfaCode } from '../../../terminal/mfa-prompt.ts';
import { printJson, printLines, printNotice } from '../../../terminal/output.ts';
import { progressLine } from '../../../terminal/progress.ts';
import type { AwsOptions } from './options.ts';
import { awsSummary } from './summary.ts';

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
  const { recording, report } = await examineAccounts(
    { ...options, isSaved: Boolean(options.save) },
    { askMfaCode, progress: progressLine() },
  );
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
