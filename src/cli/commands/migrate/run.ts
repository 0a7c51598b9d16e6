/**
 * The main flow of `lockholm migrate`. It builds a plan, shows it, asks the user to accept each risk that it
 * found (the *decisions*), and then mirrors the source account into keys and buckets that stay closed to
 * applications. With `--cutover`, it opens them if nothing differs. See
 * docs/deployment/migrating-an-account.md.
 */

import { appendFile, stat } from 'node:fs/promises';
import { AWS_SOURCE } from '../../../base/aws/migration.ts';
import { confirm } from '../../terminal/confirm.ts';
import { EXIT_INCOMPLETE, EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { print, printJson, printNotice } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { ask } from '../../terminal/prompt.ts';
import { Applier } from '../../../client-tools/migration/apply.ts';
import type { Totals } from '../../../client-tools/copier/contract.ts';
import { checkCutover, findMirrored, openResources, settleCutovers } from '../../../client-tools/migration/cutover.ts';
import { DataMover } from '../../../client-tools/migration/data.ts';
import { acceptanceOf, type Decision } from '../../../client-tools/migration/decisions.ts';
import { estimateFees } from '../../../client-tools/migration/fees.ts';
import { kinds } from '../../../client-tools/migration/kinds.ts';
import type { MigrateOptions } from './options.ts';
import { makePlan, type Plan } from '../../../client-tools/migration/plan.ts';
import { Problems } from '../../../client-tools/migration/problems.ts';
import { Records } from '../../../client-tools/migration/records.ts';
import { Selection } from '../../../client-tools/migration/selection.ts';
import { openSides, type Sides } from '../../../client-tools/migration/sides.ts';
import {
  decisionLines,
  type Outcome,
  type PlanSummary,
  planLines,
  problemLines,
  resultLines,
} from './text.ts';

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
  const sides = await openSides(options);
  try {
    await run(sides, selection, options);
  } finally {
    sides.from.close();
    sides.to.close();
  }
}

async function run(sides: Sides, selection: Selection, options: MigrateOptions): Promise<void> {
  const show = (lines: readonly string[]) => options.json || print(lines.join('\n'));
  const problems = new Problems();
  const plan = await makePlan(sides, selection, options, problems.note);
  const data = new DataMover(sides, plan, options, problems.report);
  const planned = await data.survey();
  for (const { item } of plan.steps)
    if (item.name === item.arn && plan.phases.cutOver.has(item.arn)) problems.note('cut-over', item.arn);
  if (options.cutover) checkCutover(plan, options.compareDetails === true, problems.note);
  const summary = {
    ...summarise(sides, plan, planned),
    deletions: Object.fromEntries(data.toDelete),
    isCutover: options.cutover === true,
    mirrored: findMirrored(plan).length,
  };
  const shown = new Map(problems.groups.map(({ cause, count }) => [cause, count]));
  const heading = planLines(placeOf(sides.from), placeOf(sides.to), summary);
  show([...heading, ...problemLines(problems.groups)]);

  const open = await decide([...plan.decisions, ...data.decisions], options, show);
  for (const { id, subject } of open) problems.note('undecided', `${subject}: --accept ${id}`);
  data.acceptAllBut(open);
  const outcome = (keysToKeep: readonly string[] = [], opened: readonly string[] = []): Outcome => ({
    plan: summary,
    decisions: open,
    deleted: data.deleted,
    updated: data.updated,
    opened,
    copied: data.copied,
    adopted: Object.fromEntries(data.adopted),
    problems: problems.groups,
    keysToKeep,
  });
  const stops = open.filter(({ isStop }) => isStop);
  if (stops.length > 0 || options.plan) {
    if (options.json) printJson(outcome());
    const flags = stops.map(({ id }) => `--accept ${id}`).join(' ');
    if (stops.length > 0)
      throw new Failure(`Nothing was changed. Change the source, or accept each decision: ${flags}`);
  } else {
    const question = options.cutover
      ? 'Are the applications stopped, and do you want to cut over?'
      : 'Mirror this?';
    if (!options.yes) await confirm(options.json ? heading : [], question, false);
    recordChange(
      `The destination (${placeOf(sides.to)})`,
      'may have an incomplete copy, with missing objects and policies. Do not switch to it yet. Run the command again, as the same user, to continue.',
    );
    const opened = await carryOut({ sides, plan, data, planned, open, options, problems });
    const result = outcome(findKeysToKeep(plan), opened);
    if (options.json) printJson(result);
    show(
      resultLines(
        result,
        result.problems.filter(
          ({ cause, count, isIncomplete }) => isIncomplete || shown.get(cause) !== count,
        ),
      ),
    );
  }
  if (problems.isIncomplete) process.exitCode = EXIT_INCOMPLETE;
}

/**
 * Returns the ARNs of the selected encryption keys, which the user must not delete at the source yet. The
 * command makes only the ciphertexts that it finds decryptable at the destination. Other ciphertexts, such as
 * those in a database, still need the source's key.
 */
const findKeysToKeep = ({ source }: Plan): readonly string[] =>
  [...source.keys]
    .flatMap(([arn, { KeyUsage = 'ENCRYPT_DECRYPT' }]) => (KeyUsage === 'ENCRYPT_DECRYPT' ? arn : []))
    .sort();

const placeOf = ({ endpoint, identity }: Sides['from' | 'to']): string =>
  `${endpoint.url?.host ?? 'AWS'}${identity ? `, account ${identity.account}` : ''}`;

function summarise(
  { from }: Sides,
  { steps }: Plan,
  planned: Totals,
): Omit<PlanSummary, 'deletions' | 'isCutover' | 'mirrored'> {
  const writes = steps.filter(({ verdict, stage }) => verdict === 'write' && stage !== 'cutover');
  const written = writes.filter(({ item }) => item.value !== undefined);
  const groups = Map.groupBy(written, ({ item }) => kinds[item.kind].plural ?? 'settings');
  const counts = [
    ...[...groups].map(([plural, all]) => [plural, all.length] as const),
    ['versions', planned.versions] as const,
    ['delete markers', planned.markers] as const,
  ];
  return {
    comes: Object.fromEntries(counts.filter(([, count]) => count > 0)),
    removals: writes.flatMap(({ item, present }) =>
      item.value === undefined && present?.value ? item.name : [],
    ),
    bytes: planned.bytes,
    feesUsd: from.name === AWS_SOURCE ? estimateFees(planned) : 0,
  };
}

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
    if (!canAsk || (await ask('Accept this? Type yes or no: ', '')).trim() !== 'yes') open.push(decision);
  }
  return open;
}

interface Work {
  readonly sides: Sides;
  readonly plan: Plan;
  readonly data: DataMover;
  readonly planned: Totals;
  /** The decisions that the user has not accepted. */
  readonly open: readonly Decision[];
  readonly options: MigrateOptions;
  readonly problems: Problems;
}

/**
 * Updates the mirror, and with `--cutover` opens it if nothing differs. Returns the ARNs of the opened
 * resources.
 */
async function carryOut(work: Work): Promise<readonly string[]> {
  const { sides, plan, data, planned, open, options, problems } = work;
  const { note, report } = problems;
  const isAccepted = ({ id }: Decision) => !open.some((decision) => decision.id === id);
  const { keyStore, profile } = options;
  const applier = new Applier(sides, plan, { keyStore, profile, note, report, isAccepted });
  // Another run may have cut over while the user read the plan. Identities that are in use must not be
  // changed.
  const { cutovers } = await Records.load(sides.to.lockholm, sides.from.name);
  if ([...cutovers].some(([arn, state]) => plan.records.cutovers.get(arn) !== state))
    throw new Failure('Another run has begun a cutover since this plan was made. Run the command again.');
  for (const stop of plan.decisions.filter(({ isStop }) => isStop))
    await plan.records.put(acceptanceOf(stop), true);
  await settleCutovers(plan, note);
  for (const step of plan.steps) if (step.stage === 'early') await applier.take(step);

  data.dropKeys((arn) => applier.isMissing(arn) || applier.mayBeOpen(arn));
  const isReady = (arn: string) =>
    !applier.mayBeOpen(arn) &&
    ![arn, `${arn}#versioning`, `${arn}#lock`].some((name) => applier.isMissing(name));
  const ready = data.buckets.filter(({ arn }) => isReady(arn));
  for (const bucket of data.buckets) {
    if (ready.includes(bucket)) await data.copy(bucket, planned);
    else note('waiting', `${bucket.arn}#objects`);
  }
  await data.adopt(options);
  for (const step of plan.steps) if (step.stage === 'late') await applier.take(step);
  // Collect the problems of buckets that are already in use separately, so that they do not delay the cutover
  // of other buckets.
  const later = new Problems();
  await data.compare(ready, later.report);

  let opened: readonly string[] = [];
  if (options.cutover) {
    checkCutover(plan, true, note);
    // Read the source again, because copying can take long. A permission that was revoked meanwhile must not
    // be granted now.
    for (const name of await plan.findChanges()) note('changed-meanwhile', name);
    for (const { item, stage, verdict } of plan.steps)
      if (stage === 'cutover' && verdict === 'unreadable') note('unreadable-here', item.name);
    if (!problems.isIncomplete) opened = await openResources(plan, applier, sides.to.identity, note);
  }
  problems.addAll(later);
  return opened;
}
