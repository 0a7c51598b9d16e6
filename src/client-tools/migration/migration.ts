/**
 * One run of a migration. The caller makes a plan, asks the user to accept each risk that the plan has found
 * (the *decisions*), and then carries the plan out. That mirrors the source account into keys and buckets
 * that stay closed to applications. A run with `cutover` opens them if nothing differs.
 */
import { AWS_SOURCE } from '../../base/aws/migration.ts';
import { type ProblemGroup, Problems } from '../copier/problems.ts';
import { carryOut, type PlannedRun } from './carry-out.ts';
import type { MigrationListener, MigrationOptions, Outcome, PlanSummary } from './contract.ts';
import { checkCutover, findMirrored } from './cutover.ts';
import { DataMover } from './data.ts';
import type { Decision } from './decisions.ts';
import { estimateFees } from './fees.ts';
import { kinds } from './kinds.ts';
import { makePlan, type Plan } from './plan.ts';
import { noteTo } from './problems.ts';
import type { Selection } from './selection.ts';
import type { Sides } from './sides.ts';

interface PlannedMigration {
  readonly summary: PlanSummary;
  /** The problems that planning has found. Later problems are added to these groups. */
  readonly problems: readonly ProblemGroup[];
  /** The questions for the user, without those that earlier runs have settled. */
  readonly decisions: readonly Decision[];
  /** Accepts every decision except the given ones, which are reported as problems. Call it once. */
  acceptAllBut(unaccepted: readonly Decision[]): DecidedMigration;
}

interface DecidedMigration {
  /** The outcome if the run ends here, without changing anything. */
  readonly preview: Outcome;
  /**
   * Writes to the destination. Anything that cannot be copied is a problem in the outcome. Rejects if the run
   * cannot continue at all, for example because a login has expired. Another run then resumes the work.
   *
   * Do not call this if a decision with `isStop` was not accepted.
   */
  carryOut(): Promise<Outcome>;
}

/** Reads both sides, and changes neither. Rejects with a Failure if a side or the selection is unusable. */
export async function planMigration(
  sides: Sides,
  selection: Selection,
  options: MigrationOptions,
  listener: MigrationListener,
): Promise<PlannedMigration> {
  const problems = new Problems();
  const note = noteTo(problems.report);
  const plan = await makePlan(sides, selection, options, note);
  const data = new DataMover(sides, plan, options, problems.report, listener);
  const planned = await data.survey();
  for (const { item } of plan.steps)
    if (item.name === item.arn && plan.phases.cutOver.has(item.arn)) note('cut-over', item.arn);
  if (options.cutover) checkCutover(plan, options.compareDetails === true, note);
  const run = { sides, options, plan, data, planned, problems, note };
  const summary = summarise(run);
  return {
    summary,
    problems: problems.groups,
    decisions: [...plan.decisions, ...data.decisions],
    acceptAllBut: (unaccepted) => applyDecisions(run, summary, unaccepted),
  };
}

function applyDecisions(
  run: PlannedRun,
  summary: PlanSummary,
  unaccepted: readonly Decision[],
): DecidedMigration {
  const { plan, data, problems, note } = run;
  for (const { id, subject } of unaccepted) note('undecided', `${subject}: --accept ${id}`);
  data.acceptAllBut(unaccepted);
  const currentOutcome = (): Outcome => ({
    plan: summary,
    decisions: unaccepted,
    deleted: data.deleted,
    updated: data.updated,
    opened: [],
    copied: data.copied,
    adopted: Object.fromEntries(data.adopted),
    problems: problems.groups,
    keysToKeep: [],
  });
  return {
    preview: currentOutcome(),
    async carryOut() {
      const opened = await carryOut(run, unaccepted);
      return { ...currentOutcome(), opened, keysToKeep: findKeysToKeep(plan) };
    },
  };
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

function summarise({ sides, options, plan, data, planned }: PlannedRun): PlanSummary {
  const writes = plan.steps.filter(({ verdict, stage }) => verdict === 'write' && stage !== 'cutover');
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
    feesUsd: sides.from.name === AWS_SOURCE ? estimateFees(planned) : 0,
    deletions: Object.fromEntries(data.toDelete),
    isCutover: options.cutover === true,
    mirrored: findMirrored(plan).length,
  };
}
