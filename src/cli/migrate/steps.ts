/** Compares the wanted items with those of this server, and orders what must be done. */

import { type Decision, newDecision } from './decisions.ts';
import { ABSENT, digestOf, type Item, ownerOf } from './items.ts';
import { hasInitialValue, hasInterimPolicy, kinds } from './kinds.ts';
import type { Note } from './problems.ts';
import type { Inventory } from './read/inventory.ts';
import { isPendingDeletion } from './read/keys.ts';
import { reconcile, type Verdict } from './reconcile.ts';
import type { Records } from './records.ts';
import { isIdentity } from './rights/identities.ts';
import { isMigrator } from './rights/interim.ts';
import type { Identity } from './sides.ts';
import { mayDeny, type Wanted } from './wanted.ts';

/** The record with this name exists once a run has been through all items. */
export const FIRST_RUN_ENDED = 'first run';

/**
 * The name of a condition that holds if no user or role here has rights that the source has since changed. A
 * new key, bucket or role stays closed until then, because a Deny for it may be among those changes.
 */
export const IDENTITIES_UP_TO_DATE = 'the changes of users, groups, roles and policies';

const ADMINISTRATOR = 'arn:aws:iam::aws:policy/AdministratorAccess';

export interface Step extends Wanted {
  readonly verdict: Verdict;
  /** The item as this server has it. */
  readonly present: Item | undefined;
  /** If this is set, the step is taken only if the user accepts. */
  readonly decision: Decision | undefined;
}

export interface Comparison {
  readonly wanted: readonly Wanted[];
  readonly here: Inventory;
  readonly records: Records;
  readonly migrator: Identity;
  readonly note: Note;
  /** Returns whether the source certainly lacks a selected item of this server that is not wanted. */
  isGone(item: Item): boolean;
}

export function planSteps(comparison: Comparison): readonly Step[] {
  const all = [...comparison.wanted, ...findRemovals(comparison)];
  const resources = new Map<string, Step>();
  for (const wanted of all)
    if (ownerOf(wanted.item) === undefined) resources.set(wanted.item.name, planStep(wanted, comparison));
  const parts = all.flatMap((wanted): Step | readonly Step[] => {
    const owner = resources.get(ownerOf(wanted.item) ?? '');
    if (owner === undefined || owner.verdict === 'removed-here' || owner.item.value === undefined) return [];
    const isKept = owner.verdict === 'taken' || comparison.records.get(owner.item.name)?.state === 'kept';
    // The source's policies and lifecycle rules would also apply to what the resource held before.
    if (isKept && wanted.item.kind !== 'versioning' && wanted.item.kind !== 'lock') return [];
    const step = planStep(wanted, comparison, owner);
    // The bucket does not exist yet, and gets this setting when it is created, so it must be removed.
    const isPreset = owner.verdict === 'write' && kinds[wanted.item.kind].isPreset;
    const verdict = isPreset && step.verdict === 'record' ? 'write' : step.verdict;
    const isPolicy = ['key-policy', 'bucket-policy', 'trust'].includes(step.item.kind);
    const opens =
      isPolicy &&
      wanted.proposals.length === 0 &&
      (owner.verdict === 'write' || hasInterimPolicy(step.present));
    const needs = [...(step.item.needs ?? []), ...(opens ? [IDENTITIES_UP_TO_DATE] : [])];
    return { ...step, verdict, item: { ...step.item, needs } };
  });
  const steps = [...resources.values(), ...parts];
  const denying = new Set(steps.flatMap(({ item }) => (deniesLifecycle(item) ? item.arn : [])));
  return steps.sort((a, b) => rankOf(a, denying) - rankOf(b, denying));
}

/** Returns the items that an earlier run has copied, and that the source no longer has. */
function findRemovals({ wanted, here, records, isGone, note }: Comparison): readonly Wanted[] {
  const names = new Set(wanted.map(({ item }) => item.name));
  return [...here.items.values()].flatMap((item) => {
    if (names.has(item.name) || !records.has(item.name) || !isGone(item)) return [];
    if (item.kind === 'bucket') {
      note('bucket-deleted', item.arn);
      return [];
    }
    return {
      item: { ...item, value: undefined },
      sourceName: item.name,
      source: ABSENT,
      proposals: [],
      isSupplied: false,
    };
  });
}

function planStep(wanted: Wanted, { here, records, migrator, note }: Comparison, resource?: Step): Step {
  const { item } = wanted;
  const traits = kinds[item.kind];
  const owner = ownerOf(item);
  const record = records.get(item.name);
  const present = here.items.get(item.name);
  const isUnread = [item.name, item.arn, item.listing].some(
    (name) => name !== undefined && here.unread.has(name),
  );
  // A key that is about to be deleted, and a bucket that was created again, are not the copies any more.
  const isReplaced =
    traits.isContainer &&
    record?.state === 'done' &&
    (isPendingDeletion(here.keys.get(item.arn)) ||
      (present !== undefined && digestOf(present.value) !== record.here));
  const isOwnerCopied = owner === undefined || records.get(owner)?.state === 'done';
  // The policies and settings that every resource has are late only if they were copied before.
  const isAddition = item.listing !== undefined || item.kind === 'policy' || record !== undefined;
  const isNewKeysAlias = item.kind === 'alias' && !records.has(item.value ?? '');
  // A new replica has the material of its primary key, and so opens what was encrypted here since.
  const [primary = ''] = resource?.item.kind === 'key' ? (resource.item.needs ?? []) : [];
  const opensPrimary = records.has(primary) && (item.kind === 'key-policy' || item.kind === 'grant');
  const isLateItem =
    isOwnerCopied && isAddition && !isNewKeysAlias && !traits.isContainer && !traits.isHarmless;
  let verdict = reconcile({
    record,
    source: wanted.source,
    wanted: digestOf(item.value),
    here: isUnread ? undefined : isReplaced ? ABSENT : digestOf(present?.value),
    isResource: owner === undefined && item.kind !== 'account-block',
    isInitial: hasInitialValue(present),
    isInterim: hasInterimPolicy(present) && !hasInterimPolicy(item),
    isStepwise: traits.isStepwise === true,
    isLateRight: records.has(FIRST_RUN_ENDED) && (isLateItem || opensPrimary),
    isHarmless: traits.isHarmless === true,
    isSupplied: wanted.isSupplied,
  });
  // This server's block stays if the source has none, since it also protects the buckets that were here.
  if (item.kind === 'account-block' && item.value === undefined && verdict === 'ask-keep')
    verdict = 'nothing';
  if (verdict === 'removed-here') note('removed-here', item.name);
  const isTwin = verdict === 'taken' && canStandIn(present, item, migrator);
  if (isTwin || (record?.state === 'kept' && owner === undefined)) note('kept-here', item.name);
  return {
    ...wanted,
    verdict,
    present,
    decision: isTwin ? undefined : decisionFor(verdict, wanted, present),
  };
}

/**
 * Returns whether an item of this server can take the place of the source's without a decision. Equal users
 * or roles are not enough, since other people hold them here, and would get what key and bucket policies give
 * to that name. An administrator gains nothing by that, because it can act as any user of its account.
 */
function canStandIn(present: Item | undefined, item: Item, migrator: Identity): boolean {
  if (!isIdentity(item) || digestOf(item.value) !== digestOf(present?.value)) return false;
  if (item.kind !== 'user' && item.kind !== 'role') return true;
  const { attached, inline, groups, boundary } = item.value ?? {};
  const isAdministrator =
    digestOf({ attached, inline, groups, boundary }) === digestOf({ attached: ADMINISTRATOR });
  return isAdministrator || isMigrator(item.arn, migrator);
}

const show = (value: unknown): string => (value === undefined ? 'none' : JSON.stringify(value));

function decisionFor(
  verdict: Verdict,
  { item, proposals }: Wanted,
  present: Item | undefined,
): Decision | undefined {
  // An interim policy does not count, so that the id stays the same once the resource has been created.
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
  if (verdict === 'ask-keep')
    return ask(`It differs on both sides. If you accept, it stays as it is here. ${both}`);
  if (verdict !== 'ask-write') return undefined;
  if (proposals.length > 0)
    return ask(
      `Its policy cannot be translated. If you accept, an interim policy denies access here until you supply a policy. ${both}`,
    );
  if (item.value !== undefined)
    return ask(`It is new or changed at the source. If you accept, it is copied. ${both}`);
  const effect =
    item.kind === 'key' ? 'disabled' : item.kind === 'user' ? 'deleted, with its access keys,' : 'removed';
  return ask(`The source no longer has it. If you accept, it is ${effect} here. ${both}`);
}

const order = Object.keys(kinds);

const deniesLifecycle = (item: Item): boolean =>
  item.kind === 'bucket-policy' && mayDeny(item.value, 's3:PutLifecycleConfiguration');

function rankOf({ item }: Step, denyingLifecycle: ReadonlySet<string>): number {
  const rank = order.indexOf(item.kind);
  // Identities are deleted once nothing uses them, and so in the reverse order, after the trust policies.
  if (item.value === undefined && isIdentity(item)) return order.indexOf('trust') + 1 / (rank + 1);
  if (item.kind === 'lifecycle' && denyingLifecycle.has(item.arn))
    return order.indexOf('bucket-policy') - 0.5;
  // A replica needs its primary key.
  return item.kind === 'key' && item.needs?.length ? rank + 0.5 : rank;
}

/** Returns whether a step waits for the objects. Versioning is enabled again before they are copied. */
export const isLate = ({ item }: Step): boolean =>
  kinds[item.kind].isLate === true && !(item.kind === 'suspension' && item.value === undefined);
