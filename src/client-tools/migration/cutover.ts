/**
 * The last stage of `lockholm migrate --cutover`. Until the cutover, the migrated keys and buckets are
 * mirrors that only the migrating user can access. The cutover opens them to applications by setting their
 * real policies, and ends their mirroring.
 *
 * The destination keeps *records* of the migration, including each resource's state: `mirror`, `opening` or
 * `open`.
 */

import type { Identity } from '../sdk/identity.ts';
import type { Applier } from './apply.ts';
import { comparisonOf, keyUsesOf } from './data.ts';
import { kinds } from './kinds.ts';
import { migratorIdOf } from './permissions/interim.ts';
import { IDENTITIES_CUTOVER, openerOf } from './phases.ts';
import type { Plan } from './plan.ts';
import type { Note } from './problems.ts';
import { closingOf } from './steps.ts';

/** Returns the selected keys and buckets that are not cut over yet. */
export const findMirrored = ({ steps, phases }: Plan) =>
  steps.flatMap(({ item }) =>
    kinds[item.kind].isContainer && item.value !== undefined && !phases.cutOver.has(item.arn) ? item : [],
  );

/**
 * Reports when each bucket's tags, ACLs and locks were last compared, and the buckets whose KMS keys would
 * stay closed after the cutover.
 */
export function checkCutover(plan: Plan, isComparing: boolean, note: Note): void {
  const { records, phases } = plan;
  const mirrored = findMirrored(plan);
  const opening = new Set(mirrored.map(({ arn }) => arn));
  for (const { arn } of mirrored.filter(({ kind }) => kind === 'bucket')) {
    if (!isComparing) note('details-compared', `${arn}: ${records.getText(comparisonOf(arn)) ?? 'never'}`);
    // Skip keys of other accounts, which have no record. Also skip a key that the source has deleted: it can
    // never be selected, and its objects are unreadable on both sides.
    for (const key of records.namesAfter(keyUsesOf(arn)))
      if (records.has(key) && !opening.has(key) && !phases.cutOver.has(key) && !plan.isKeyDeleted(key))
        note('key-not-selected', `${arn}: ${key}`);
  }
}

/**
 * Updates the server's cutover records before anything is mirrored. Resources that are open are recorded as
 * open. Resources that an interrupted cutover left closed become mirrors again.
 */
export async function settleCutovers({ records, phases }: Plan, note: Note): Promise<void> {
  for (const arn of phases.cutOver)
    if (!(await records.setCutover(arn, 'open'))) note('changed-meanwhile', arn);
  for (const arn of phases.unopened)
    if (!(await records.setCutover(arn, 'mirror'))) note('changed-meanwhile', arn);
}

/**
 * Opens the buckets, and then the keys. The caller MUST have found no difference between the two sides, and
 * no question that the user must still answer. Each failure is reported. Returns the ARNs of the resources
 * that were opened.
 */
export async function openResources(
  plan: Plan,
  applier: Applier,
  migrator: Identity,
  note: Note,
): Promise<readonly string[]> {
  const { records } = plan;
  const mirrored = findMirrored(plan);
  const stepsOf = Map.groupBy(
    plan.steps.filter(({ stage }) => stage === 'cutover'),
    ({ item }) => item.arn,
  );
  const record = async (arn: string, state: 'opening' | 'open') => {
    const isStored = await records.setCutover(arn, state);
    if (!isStored) note('changed-meanwhile', arn);
    return isStored;
  };
  async function open(arn: string): Promise<boolean> {
    await records.put(openerOf(arn), migratorIdOf(migrator));
    if (!(await record(arn, 'opening'))) return false;
    const steps = stepsOf.get(arn) ?? [];
    for (const step of steps) await applier.take(step);
    if (!steps.some(({ item }) => applier.isMissing(item.name))) return record(arn, 'open');
    // The bucket could not be opened, so the next run mirrors it again. Remove its lifecycle rules before
    // they expire any objects.
    for (const step of steps)
      if (step.item.kind === 'lifecycle' && step.item.value) await applier.take(closingOf(step, migrator));
    return false;
  }

  const opened: string[] = [];
  let hasFailed = false;
  for (const { arn } of mirrored.filter(({ kind }) => kind === 'bucket')) {
    if (await open(arn)) opened.push(arn);
    else hasFailed = true;
  }
  for (const { arn } of mirrored.filter(({ kind }) => kind === 'key')) {
    if (hasFailed) note('waiting', `${arn}#policy, for the buckets`);
    else if (await open(arn)) opened.push(arn);
  }
  // Record the cutover of the users and roles explicitly if no key or bucket is selected. Otherwise the
  // record of an open key or bucket implies it.
  if (mirrored.length === 0) await record(IDENTITIES_CUTOVER, 'open');
  return opened;
}
