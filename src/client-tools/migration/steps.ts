/**
 * Turns the desired items of a migration (users, keys, bucket settings and so on) into ordered steps, by
 * comparing them with the destination's items (`here`).
 *
 * Until the cutover, items follow the source, and a restrictive *interim policy* keeps each key and bucket
 * closed to applications. The *cutover* opens them. After it, items are in use, and differences are only
 * reported.
 *
 * *Records* store what earlier runs have done to each item. A resource is `kept` if it existed at the
 * destination before the migration.
 */

import { ADMINISTRATOR_POLICY } from '../../base/aws/sign-in-trust.ts';
import type { Identity } from '../sdk/identity.ts';
import { type Decision, newDecision } from './decisions.ts';
import type { DesiredState } from './desired-state.ts';
import { ABSENT, digestOf, type Item, ownerOf } from './items.ts';
import { hasInitialValue, hasInterimPolicy, kinds, policiesOf } from './kinds.ts';
import { type BothSides, isRevocation } from './permissions/existing.ts';
import { isIdentity } from './permissions/identities.ts';
import { interimBucketPolicy, interimKeyPolicy, isInterim, isMigrator } from './permissions/interim.ts';
import type { Phases } from './phases.ts';
import type { Note } from './problems.ts';
import type { Inventory } from './read/inventory.ts';
import { isPendingDeletion } from './read/keys.ts';
import { type Facts, reconcileInUse, reconcileMirrored, type Verdict } from './reconcile.ts';
import type { Records } from './records.ts';

export interface Step extends DesiredState {
  /** What the step does with the item. */
  readonly verdict: Verdict;
  /** Whether the step is taken before the objects are copied, after them, or only by the cutover. */
  readonly stage: 'early' | 'late' | 'cutover';
  /** The item's current state at the destination. */
  readonly present: Item | undefined;
  /** If this is set, the step is taken only if the user accepts. */
  readonly decision: Decision | undefined;
}

export interface Comparison {
  /** The source's items, translated for the destination. */
  readonly wanted: readonly DesiredState[];
  /** The steps for the copied identities that are no longer selected. */
  readonly deselected: readonly Step[];
  readonly here: Inventory;
  readonly records: Records;
  readonly phases: Phases;
  readonly bothSides: BothSides;
  readonly migrator: Identity;
  readonly note: Note;
  /** Returns whether a destination item is within the selection, and was certainly deleted at the source. */
  isGone(item: Item): boolean;
}

/** Returns one step for each desired or deleted item, in the order in which they must be applied. */
export function planSteps(comparison: Comparison): readonly Step[] {
  const all = [...comparison.wanted, ...findRemovals(comparison)];
  const resources = new Map<string, Step>();
  for (const desired of all)
    if (ownerOf(desired.item) === undefined) resources.set(desired.item.name, planStep(desired, comparison));
  const parts = all.flatMap((desired): Step | readonly Step[] => {
    const owner = resources.get(ownerOf(desired.item) ?? '');
    if (owner === undefined || owner.verdict === 'removed-here' || owner.item.value === undefined) return [];
    const isKept = owner.verdict === 'taken' || comparison.records.get(owner.item.name)?.state === 'kept';
    // A resource that already existed keeps its settings, because the source's policies and lifecycle rules
    // would also apply to its earlier contents.
    if (isKept && desired.item.kind !== 'versioning' && desired.item.kind !== 'lock') return [];
    const step = planStep(desired, comparison, owner);
    if (step.stage === 'cutover') return [...planClosing(step, owner, comparison.migrator), step];
    // Write a setting that a new bucket gets by default, even if the source has no such setting.
    const isPreset = owner.present === undefined && kinds[desired.item.kind].isPreset;
    return isPreset && owner.verdict === 'write' ? { ...step, verdict: 'write' } : step;
  });
  return [...resources.values(), ...parts, ...comparison.deselected].sort((a, b) => rankOf(a) - rankOf(b));
}

/** Returns the step that undoes a step of the cutover, and so keeps its resource closed and unchanged. */
export function closingOf(step: Step, migrator: Identity): Step {
  const { item } = step;
  const closed: Item =
    item.kind === 'key-policy'
      ? { ...item, needs: [], value: interimKeyPolicy(migrator) }
      : item.kind === 'bucket-policy'
        ? { ...item, needs: [], value: interimBucketPolicy(migrator, item.arn) }
        : { ...item, needs: [], value: undefined };
  return { ...step, item: closed, verdict: 'write', stage: 'early', proposals: [], isSupplied: false };
}

/**
 * Returns the step that closes a mirrored resource again, if an interrupted cutover or a user has changed it.
 */
function planClosing(step: Step, owner: Step, migrator: Identity): readonly Step[] {
  if (step.verdict === 'unreadable' || owner.verdict === 'write' || owner.present === undefined) return [];
  const closing = closingOf(step, migrator);
  const isClosed = closing.item.value ? hasInterimPolicy(step.present) : step.present?.value === undefined;
  return isClosed ? [] : [closing];
}

/** Returns the items that an earlier run has copied, and that the source no longer has. */
function findRemovals({ wanted: desired, here, records, isGone, note }: Comparison): readonly DesiredState[] {
  const names = new Set(desired.map(({ item }) => item.name));
  return [...here.items.values()].flatMap((item) => {
    if (names.has(item.name) || !records.has(item.name) || !isGone(item)) return [];
    if (item.kind === 'bucket') {
      note('bucket-deleted', item.arn);
      return [];
    }
    return removalOf(item);
  });
}

/** Returns the desired state in which a destination item does not exist. */
export const removalOf = (item: Item): DesiredState => ({
  item: { ...item, value: undefined },
  sourceName: item.name,
  source: ABSENT,
  proposals: [],
  isSupplied: false,
});

function planStep(desired: DesiredState, comparison: Comparison, resource?: Step): Step {
  const { here, records, phases, migrator, note } = comparison;
  const { item } = desired;
  const present = here.items.get(item.name);
  const verdict = verdictOf(item, comparison, resource);
  // Whether an item that already exists at the destination can simply be used instead of the source's.
  const isTwin = verdict === 'taken' && canSubstitute(present, item, migrator);
  if (
    isTwin ||
    (records.get(item.name)?.state === 'kept' && item.name === item.arn && resource === undefined)
  )
    note('kept-here', item.name);
  if (verdict === 'removed-here') {
    const isNeeded = item.kind === 'key' && !phases.cutOver.has(item.arn);
    note(isNeeded ? 'key-deleted-here' : 'removed-here', item.name);
  }
  const decision = isTwin ? undefined : decisionFor(verdict, item, present, comparison.bothSides);
  if (verdict === 'differs' && decision === undefined) note('not-applied', item.name);
  return { ...desired, verdict, stage: stageOf(item, phases), present, decision };
}

function stageOf({ kind, arn, value }: Item, { cutOver }: Phases): Step['stage'] {
  if (kinds[kind].opens && !cutOver.has(arn)) return 'cutover';
  // Objects are copied and re-encrypted between the two stages, which needs their keys. So a key is enabled
  // early, and a key that the source has deleted is disabled late.
  if (kind === 'disabled' && value === undefined) return 'early';
  if (kind === 'key' && value === undefined) return 'late';
  return kinds[kind].isLate ? 'late' : 'early';
}

function factsOf(item: Item, { here, records }: Comparison): Facts {
  const isUnread = [item.name, item.arn, item.listing].some((name) => here.unread.has(name ?? ''));
  return {
    record: records.get(item.name),
    wanted: digestOf(item.value),
    here: isUnread ? undefined : digestOf(here.items.get(item.name)?.value),
    isResource: ownerOf(item) === undefined && item.kind !== 'account-block',
    isStepwise: kinds[item.kind].isStepwise === true,
  };
}

/** Decides what to do with an item. `resource` is the step of the resource that the item is a setting of. */
function verdictOf(item: Item, comparison: Comparison, resource: Step | undefined): Verdict {
  const { here, phases } = comparison;
  const facts = factsOf(item, comparison);
  const { record } = facts;
  if (item.kind === 'key' && record !== undefined && isPendingDeletion(here.keys.get(item.arn)))
    return item.value === undefined ? 'nothing' : 'removed-here';
  if (phases.cutOver.has(item.arn)) {
    const verdict = reconcileInUse(facts);
    // Skip updating the record, because the server accepts no records for a resource after its cutover.
    return verdict === 'record' ? 'nothing' : verdict;
  }
  if (record?.state === 'kept' && here.items.has(item.name))
    return kinds[item.kind].isContainer ? 'nothing' : reconcileInUse(facts);
  return isInUse(item, comparison, resource) ? reconcileInUse(facts) : verdictOfMirrored(item, facts, here);
}

/** Decides about an item that still follows the source, with the exceptions that some kinds need. */
function verdictOfMirrored(item: Item, facts: Facts, here: Inventory): Verdict {
  if (facts.here === undefined) return 'unreadable';
  if (kinds[item.kind].opens)
    return item.value === undefined && !item.kind.endsWith('-policy') ? 'record' : 'write';
  if (isBucketTakenOver(item, facts, here)) return 'taken';
  if (isFinal(item, facts)) return 'nothing';
  const verdict = reconcileMirrored(facts);
  // Keep a Block Public Access setting that was changed at the destination. The account's setting also
  // protects other buckets, and a user may have relaxed a setting on this command's advice.
  return verdict === 'write' && isBlockChangedHere(item, facts, here) ? 'differs' : verdict;
}

/** Returns whether the item is a bucket of an earlier run that a user has since put to another use. */
function isBucketTakenOver(item: Item, facts: Facts, here: Inventory): boolean {
  if (item.kind !== 'bucket' || !here.items.has(item.name)) return false;
  const { record } = facts;
  // A bucket that was deleted and recreated at the destination is no longer the mirror.
  if (record?.state === 'done') return facts.here !== record.here;
  // If an earlier run failed to create or close the bucket, a user may have set a policy on it.
  return record?.state === 'begun' && !hasInitialValue(here.items.get(`${item.arn}#policy`));
}

/**
 * Returns whether nothing can be written for the item. Versioning and Object Lock cannot be turned off, and
 * key material cannot be read back.
 */
function isFinal({ kind, value }: Item, { record }: Facts): boolean {
  if (kind === 'versioning' || kind === 'lock') return value === undefined;
  return kind === 'material' && record?.state === 'done';
}

/** Returns whether the item is a Block Public Access setting that a user has set at the destination. */
function isBlockChangedHere({ kind, name }: Item, facts: Facts, here: Inventory): boolean {
  const isBlock = kind === 'account-block' || kind === 'block';
  return isBlock && !hasInitialValue(here.items.get(name)) && facts.here !== facts.record?.here;
}

/** Returns whether a change of the item could affect something that applications already use. */
function isInUse(item: Item, { here, records, phases }: Comparison, resource: Step | undefined): boolean {
  const record = records.get(item.name);
  const present = here.items.get(item.name);
  if (record?.state === 'begun') return false;
  // A copied key that this run has not read also counts as open, because an interrupted cutover may have
  // opened it.
  const isOpenKey = (arn = '') => phases.cutOver.has(arn) || (records.has(arn) && !here.keys.has(arn));
  // A new replica of an open key counts as in use. It shares its primary key's material, so it can decrypt
  // what was encrypted since the cutover.
  if (item.kind === 'key') return record === undefined && isOpenKey(item.needs?.[0]);
  if (item.kind === 'alias')
    return [item, present].some((each) => each?.kind === 'alias' && isOpenKey(each.value));
  if (!phases.hasCutOver || !(isIdentity(item) || item.kind === 'trust' || item.kind === 'account-block'))
    return false;
  // An identity is not in use while it is new, or closed until the user supplies its policy.
  if (resource !== undefined && resource.present === undefined) return false;
  return present === undefined || !policiesOf(present).some(isInterim);
}

/**
 * Returns whether an existing destination item can be used in place of the source's without asking the user.
 *
 * Users and roles do not qualify even if they are identical: other people may hold them at the destination,
 * and would gain whatever key and bucket policies grant to that name. Administrators and the migrating user
 * are exceptions, because an administrator can already act as any user of the account.
 */
function canSubstitute(present: Item | undefined, item: Item, migrator: Identity): boolean {
  if (!isIdentity(item) || digestOf(item.value) !== digestOf(present?.value)) return false;
  if (item.kind !== 'user' && item.kind !== 'role') return true;
  const { attached, inline, groups, boundary } = item.value ?? {};
  const isAdministrator =
    digestOf({ attached, inline, groups, boundary }) === digestOf({ attached: ADMINISTRATOR_POLICY });
  return isAdministrator || isMigrator(item.arn, migrator);
}

const show = (value: unknown): string => (value === undefined ? 'none' : JSON.stringify(value));

/** Returns the question that the user must accept for this verdict, if any. */
function decisionFor(
  verdict: Verdict,
  item: Item,
  present: Item | undefined,
  bothSides: BothSides,
): Decision | undefined {
  // Ignore an interim policy. The question's ID is a hash of these values, and must not change when the
  // resource is created.
  const here = hasInterimPolicy(present) ? undefined : present?.value;
  const both = `At the source: ${show(item.value)}. Here: ${show(here)}.`;
  const ask = (text: string, isStop = false) =>
    newDecision(item.name, text, { wanted: item.value, present: here }, isStop);
  if (verdict === 'taken')
    return ask(
      kinds[item.kind].isContainer
        ? "It already exists here. If you accept, it receives the data, and keeps its own policy and settings. That policy must have the source's Denies. A bucket gets only the source's versioning and Object Lock, which cannot be undone."
        : `It already exists here. If you accept, it stays as it is, and what names it at the source names it here. ${both}`,
      true,
    );
  if (verdict === 'ask-write')
    return ask(`It is new, and may give access to what is cut over. If you accept, it is copied. ${both}`);
  if (verdict !== 'differs' || !isRevocation(item, present, bothSides)) return undefined;
  return ask(
    `It may allow more here than at the source, and the command no longer changes it. Make the same change here. If you accept instead, it stays as it is. ${both}`,
  );
}

const order = Object.keys(kinds);

/** Returns a step's sort key. */
function rankOf({ item, stage }: Step): number {
  const rank = order.indexOf(item.kind);
  // Delete identities after the trust policies, and in reverse order, so that nothing still uses them.
  if (item.value === undefined && isIdentity(item)) return order.indexOf('trust') + 1 / (rank + 1);
  // A resource is closed before its other settings change.
  if (stage === 'early' && kinds[item.kind].opens) return -rank;
  // A replica needs its primary key.
  return item.kind === 'key' && item.needs?.length ? rank + 0.5 : rank;
}
