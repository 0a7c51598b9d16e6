/**
 * The main flow of `lockholm migrate`. It builds a plan, shows it, asks the user to accept each risk that it
 * found (the *decisions*), and then mirrors the source account into keys and buckets that stay closed to
 * applications. With `--cutover`, it opens them if nothing differs. See
 * docs/deployment/migrating-an-account.md.
 */

import { appendFile, stat } from 'node:fs/promises';
import type { Decision, MigrationListener, Outcome } from '../../../client-tools/migration/contract.ts';
import { planMigration } from '../../../client-tools/migration/migration.ts';
import { Selection } from '../../../client-tools/migration/selection.ts';
import { openSides, type Sides } from '../../../client-tools/migration/sides.ts';
import { announceOutage, connectToLockholm, signInToDestination } from '../../client/copier.ts';
import { announcePause } from '../../terminal/backup-pause.ts';
import { confirm } from '../../terminal/confirm.ts';
import { problemLines } from '../../terminal/copy-problems.ts';
import { EXIT_INCOMPLETE, EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { askMfaCode } from '../../terminal/mfa-prompt.ts';
import { print, printJson, printNotice } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { progressLine } from '../../terminal/progress.ts';
import { askYesOrNo } from '../../terminal/prompt.ts';
import type { MigrateOptions } from './options.ts';
import { decisionLines, planLines, progressText, resultLines } from './text.ts';

const listener: MigrationListener = {
  startProgress() {
    const line = progressLine();
    return { show: (progress) => line.show(progressText(progress)), end: line.end };
  },
  onPause: announcePause,
};

export async function migrate(options: MigrateOptions): Promise<void> {
  if (options.stdin && !options.yes && !options.plan)
    throw new Failure(
      'With --stdin, the command cannot ask. See the plan with --plan, and then add --yes.',
      EXIT_USAGE,
    );
  // Check the paths now, so that a typo does not surface after days of copying.
  for (const folder of options.scan ?? []) await stat(folder);
  if (options.versionIds !== undefined && !options.plan)
    await appendFile(options.versionIds, '', { mode: 0o600 });
  const selection = new Selection(options.only, options.except);
  const { from, data } = options;
  const sides = await openSides(
    { from, data, env: process.env, askMfaCode, onOutage: announceOutage, connectToLockholm },
    await signInToDestination(options),
  );
  try {
    await run(sides, selection, options);
  } finally {
    sides.from.close();
    sides.to.close();
  }
}

async function run(sides: Sides, selection: Selection, options: MigrateOptions): Promise<void> {
  const show = (lines: readonly string[]) => options.json || print(lines.join('\n'));
  const ciphertexts = options.stdin ? process.stdin : undefined;
  const plan = await planMigration(sides, selection, { ...options, ciphertexts }, listener);
  const shownCounts = new Map(plan.problems.map(({ cause, count }) => [cause, count]));
  const heading = planLines(placeOf(sides.from), placeOf(sides.to), plan.summary);
  show([...heading, ...problemLines(plan.problems)]);

  const unaccepted = await decide(plan.decisions, options, show);
  const migration = plan.acceptAllBut(unaccepted);
  const stops = unaccepted.filter(({ isStop }) => isStop);
  if (stops.length > 0 || options.plan) return endWithoutChanges(migration.preview, stops, options);

  await confirmStart(heading, options);
  recordChange(
    `The destination (${placeOf(sides.to)})`,
    'may have an incomplete copy, with missing objects and policies. Do not switch to it yet. Run the command again, as the same user, to continue.',
  );
  const outcome = await migration.carryOut();
  if (options.json) printJson(outcome);
  const problemsToShow = outcome.problems.filter(
    ({ cause, count, isIncomplete }) => isIncomplete || shownCounts.get(cause) !== count,
  );
  show(resultLines(outcome, problemsToShow));
  setExitCode(outcome);
}

/** Ends a run after its plan. Throws a Failure if unaccepted decisions (`stops`) prevent the migration. */
function endWithoutChanges(outcome: Outcome, stops: readonly Decision[], { json }: MigrateOptions): void {
  if (json) printJson(outcome);
  if (stops.length > 0) {
    const flags = stops.map(({ id }) => `--accept ${id}`).join(' ');
    throw new Failure(`Nothing was changed. Change the source, or accept each decision: ${flags}`);
  }
  setExitCode(outcome);
}

/** Asks before the first change. With `--json`, the plan's `heading` has not been shown yet. */
async function confirmStart(
  heading: readonly string[],
  { cutover, json, yes }: MigrateOptions,
): Promise<void> {
  const question = cutover ? 'Are the applications stopped, and do you want to cut over?' : 'Mirror this?';
  if (!yes) await confirm(json ? heading : [], question, false);
}

function setExitCode({ problems }: Outcome): void {
  if (problems.some(({ isIncomplete }) => isIncomplete)) process.exitCode = EXIT_INCOMPLETE;
}

const placeOf = ({ endpoint, identity }: Sides['from' | 'to']): string =>
  `${endpoint.url?.host ?? 'AWS'}${identity ? `, account ${identity.account}` : ''}`;

/** Returns the decisions that neither `--accept` nor the user at the terminal has accepted. */
async function decide(
  decisions: readonly Decision[],
  { accept = [], plan, yes, stdin }: MigrateOptions,
  show: (lines: readonly string[]) => void,
): Promise<readonly Decision[]> {
  const canAsk = process.stdin.isTTY && !plan && !yes && !stdin;
  const open: Decision[] = [];
  for (const decision of decisions.filter(({ id }) => !accept.includes(id))) {
    if (canAsk) printNotice(decisionLines(decision).join('\n'));
    else show(decisionLines(decision));
    if (!canAsk || !(await askYesOrNo('Accept this? Type yes or no: ', ''))) open.push(decision);
  }
  return open;
}
