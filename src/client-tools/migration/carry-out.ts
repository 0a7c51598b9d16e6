/** Carries out the plan of a migration: updates the mirror, and opens it in a cutover. */
import { Failure } from '../../base/failure.ts';
import type { Totals } from '../copier/contract.ts';
import { Problems } from '../copier/problems.ts';
import { Applier } from './apply.ts';
import type { MigrationOptions } from './contract.ts';
import { checkCutover, openResources, settleCutovers } from './cutover.ts';
import type { DataMover } from './data.ts';
import { acceptanceOf, type Decision } from './decisions.ts';
import type { Item } from './items.ts';
import type { Plan } from './plan.ts';
import type { Note } from './problems.ts';
import { Records } from './records.ts';
import type { Sides } from './sides.ts';
import type { Step } from './steps.ts';

/** The state of a run after planning. */
export interface PlannedRun {
  readonly sides: Sides;
  readonly options: MigrationOptions;
  readonly plan: Plan;
  readonly data: DataMover;
  /** The versions and delete markers that are to be copied. */
  readonly planned: Totals;
  readonly problems: Problems;
  /** Adds to `problems`. */
  readonly note: Note;
}

/**
 * Updates the mirror, and with `--cutover` opens it if nothing differs. Returns the ARNs of the opened
 * resources. `unaccepted` are the decisions that the user has not accepted.
 */
export async function carryOut(run: PlannedRun, unaccepted: readonly Decision[]): Promise<readonly string[]> {
  const { sides, plan, data, options, problems, note } = run;
  const isAccepted = ({ id }: Decision) => !unaccepted.some((decision) => decision.id === id);
  const { keyStore, profile } = options;
  const applier = new Applier(sides, plan, { keyStore, profile, note, report: problems.report, isAccepted });
  await requireNoNewCutover(run);
  for (const stop of plan.decisions.filter(({ isStop }) => isStop))
    await plan.records.put(acceptanceOf(stop), true);
  await settleCutovers(plan, note);

  await applyStage('early', plan, applier);
  const copiedBuckets = await copyObjects(run, applier);
  await data.adopt();
  await applyStage('late', plan, applier);

  // Collect the problems of buckets that are already in use separately, so that they do not delay the cutover
  // of other buckets.
  const problemsInUse = new Problems();
  await data.compare(copiedBuckets, problemsInUse.report);
  const opened = options.cutover ? await cutOverIfComplete(run, applier) : [];
  problems.addAll(problemsInUse);
  return opened;
}

/**
 * Rejects with a Failure if another run has cut over while the user read the plan. Identities that are in use
 * must not be changed.
 */
async function requireNoNewCutover({ sides, plan }: PlannedRun): Promise<void> {
  const { cutovers } = await Records.load(sides.to.lockholm, sides.from.name);
  if ([...cutovers].some(([arn, state]) => plan.records.cutovers.get(arn) !== state))
    throw new Failure('Another run has begun a cutover since this plan was made. Run the command again.');
}

async function applyStage(stage: Step['stage'], { steps }: Plan, applier: Applier): Promise<void> {
  for (const step of steps) if (step.stage === stage) await applier.take(step);
}

/** Copies the objects of the buckets that are set up and closed to applications. Returns those buckets. */
async function copyObjects({ data, planned, note }: PlannedRun, applier: Applier): Promise<readonly Item[]> {
  data.dropKeys((arn) => applier.isMissing(arn) || applier.mayBeOpen(arn));
  const isReady = (arn: string) =>
    !applier.mayBeOpen(arn) &&
    ![arn, `${arn}#versioning`, `${arn}#lock`].some((name) => applier.isMissing(name));
  const ready = data.buckets.filter(({ arn }) => isReady(arn));
  for (const bucket of data.buckets) {
    if (ready.includes(bucket)) await data.copy(bucket, planned);
    else note('waiting', `${bucket.arn}#objects`);
  }
  return ready;
}

/** Makes the last checks, and opens the keys and buckets if the copy is complete. Returns their ARNs. */
async function cutOverIfComplete(run: PlannedRun, applier: Applier): Promise<readonly string[]> {
  const { sides, plan, problems, note } = run;
  checkCutover(plan, true, note);
  // Read the source again, because copying can take long. A permission that was revoked meanwhile must not be
  // granted now.
  for (const name of await plan.findChanges()) note('changed-meanwhile', name);
  for (const { item, stage, verdict } of plan.steps)
    if (stage === 'cutover' && verdict === 'unreadable') note('unreadable-here', item.name);
  return problems.isIncomplete ? [] : openResources(plan, applier, sides.to.identity, note);
}
