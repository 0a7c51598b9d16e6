/** Runs `lockholm migrate`: docs/use/migrate.md. */

import { appendFile, stat } from 'node:fs/promises';
import { AWS_SOURCE } from '../../base/aws/migration.ts';
import { confirm } from '../confirm.ts';
import { EXIT_INCOMPLETE, EXIT_USAGE, Failure } from '../failure.ts';
import { ask } from '../hsm/prompt.ts';
import { print, printJson, printNotice } from '../output.ts';
import { recordChange } from '../partial-changes.ts';
import { Applier } from './apply.ts';
import type { Report, Totals } from './contract.ts';
import { DataMover } from './data.ts';
import type { Decision } from './decisions.ts';
import { estimateFees } from './fees.ts';
import { kinds } from './kinds.ts';
import type { MigrateOptions } from './options.ts';
import { acceptanceOf, makePlan, type Plan } from './plan.ts';
import { type Note, Problems } from './problems.ts';
import { readsOf } from './read/account.ts';
import { isIdentity } from './rights/identities.ts';
import { Selection } from './selection.ts';
import { openSides, type Sides } from './sides.ts';
import { FIRST_RUN_ENDED, IDENTITIES_UP_TO_DATE, isLate, type Step } from './steps.ts';
import {
  decisionLines,
  type Outcome,
  type PlanSummary,
  planLines,
  problemLines,
  resultLines,
} from './text.ts';
import { objectsOf } from './wanted.ts';

export async function migrate(options: MigrateOptions): Promise<void> {
  if (options.stdin && !options.yes && !options.plan)
    throw new Failure(
      'With --stdin, the command cannot ask. See the plan with --plan, and then add --yes.',
      EXIT_USAGE,
    );
  // A mistyped path should not be noticed after days of copying.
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
  const summary = summarise(sides, plan, planned);
  const shown = new Map(problems.groups.map(({ cause, count }) => [cause, count]));
  const heading = planLines(placeOf(sides.from), placeOf(sides.to), summary);
  show([...heading, ...problemLines(problems.groups)]);

  const open = await decide(plan.decisions, options, show);
  for (const { id, subject } of open) problems.note('undecided', `${subject}: --accept ${id}`);
  const unskipped = await decide(data.decisions, options, show);
  data.acceptAllBut(unskipped);
  const outcome = (keysToKeep: readonly string[] = []): Outcome => ({
    plan: summary,
    decisions: [...open, ...unskipped],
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
    if (!options.yes) await confirm(options.json ? heading : [], 'Copy this?', false);
    recordChange(
      `The destination (${placeOf(sides.to)})`,
      'may have an incomplete copy, with missing objects and policies. Do not switch to it yet. Run the command again, as the same user, to continue.',
    );
    const { note, report } = problems;
    await carryOut({ sides, plan, data, planned, open, options, note, report });
    const result = outcome(findKeysToKeep(plan));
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
 * Returns the ARN of each selected key that decrypts. The command adopts the ciphertexts that it is shown,
 * and cannot know of others, such as those in a database. Only the source's key can still decrypt those.
 */
const findKeysToKeep = ({ source }: Plan): readonly string[] =>
  [...source.keys]
    .flatMap(([arn, { KeyUsage = 'ENCRYPT_DECRYPT' }]) => (KeyUsage === 'ENCRYPT_DECRYPT' ? arn : []))
    .sort();

const placeOf = ({ endpoint, identity }: Sides['from' | 'to']): string =>
  `${endpoint.url?.host ?? 'AWS'}${identity ? `, account ${identity.account}` : ''}`;

function summarise({ from }: Sides, { steps }: Plan, planned: Totals): PlanSummary {
  const written = steps.filter(({ verdict, item }) => verdict === 'write' && item.value !== undefined);
  const groups = Map.groupBy(written, ({ item }) => kinds[item.kind].plural ?? 'settings');
  const counts = [
    ...[...groups].map(([plural, all]) => [plural, all.length] as const),
    ['versions', planned.versions] as const,
    ['delete markers', planned.markers] as const,
  ];
  return {
    comes: Object.fromEntries(counts.filter(([, count]) => count > 0)),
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
  readonly open: readonly Decision[];
  readonly options: MigrateOptions;
  readonly note: Note;
  readonly report: Report;
}

/** Creates everything closed, fills it, and only then gives it the source's policies. */
async function carryOut({ sides, plan, data, planned, open, options, note, report }: Work): Promise<void> {
  const isAccepted = ({ id }: Decision) => !open.some((decision) => decision.id === id);
  const { keyStore, profile } = options;
  const applier = new Applier(sides, plan, { keyStore, profile, note, report, isAccepted });
  for (const stop of plan.decisions.filter(({ isStop }) => isStop))
    await plan.records.put(acceptanceOf(stop), true);
  // Hours or days pass between the plan and a step, and what was written here meanwhile must stay.
  const takeAll = async (steps: readonly Step[]) => {
    const overwrites = new Set(await plan.findOverwrites(steps));
    for (const step of steps) {
      if (overwrites.has(step)) {
        note('changed-meanwhile', step.item.name);
        applier.setMissing(step.item.name);
      } else await applier.take(step);
    }
  };
  // Trust policies are written before the objects, and so before the full check of identities below.
  if (plan.lacksRestriction.values().some((arn) => arn.includes(':iam:')))
    applier.setMissing(IDENTITIES_UP_TO_DATE);
  await takeAll(plan.steps.filter((each) => !isLate(each)));

  data.dropKeys((arn) => applier.isMissing(arn));
  const isReady = (arn: string) =>
    ![arn, `${arn}#versioning`, `${arn}#lock`].some((name) => applier.isMissing(name));
  const ready = data.buckets.filter(({ arn }) => isReady(arn));
  for (const bucket of data.buckets) {
    if (!ready.includes(bucket)) note('waiting', objectsOf(bucket.arn));
    if (!ready.includes(bucket) || !(await data.copy(bucket, planned)))
      applier.setMissing(objectsOf(bucket.arn));
  }
  await data.adopt(options);
  await data.compare(ready, options.versionIds);

  // The copy can take days, and a right that was revoked meanwhile must not be granted now.
  const changed = await plan.findChanges();
  for (const name of changed) note('changed-meanwhile', name);
  for (const { sourceName, item } of plan.steps) if (changed.has(sourceName)) applier.setMissing(item.name);
  const isOutdated = ({ item, sourceName, decision, present }: Step) =>
    isIdentity(item) &&
    (changed.has(sourceName) ||
      (present !== undefined && applier.isMissing(item.name)) ||
      (present !== undefined && decision !== undefined && !isAccepted(decision)));
  const isUnknown = plan.records
    .findCopied()
    .some((name) => name.includes(':iam:') && readsOf(name).some((read) => plan.unread.has(read)));
  if (isUnknown || plan.steps.some(isOutdated)) applier.setMissing(IDENTITIES_UP_TO_DATE);
  await takeAll(plan.steps.filter((step) => isLate(step) && !changed.has(step.sourceName)));
  if (!plan.records.has(FIRST_RUN_ENDED)) await plan.records.put(FIRST_RUN_ENDED, true);
}
