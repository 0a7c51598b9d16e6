/**
 * Handles *deselected* identities: users, groups, roles, policies and providers that an earlier run has
 * copied, and that `--except` now leaves out. Such a copy no longer follows the source, so it may have access
 * that the source has revoked. The first cutover therefore asks whether to remove or to keep each of them.
 *
 * In names, `here` means the destination.
 */
import type { Identity } from '../sdk/identity.ts';
import { acceptanceOf, type Decision, newDecision } from './decisions.ts';
import { ABSENT, type Item } from './items.ts';
import { isAwsPolicyCopy } from './permissions/aws-policies.ts';
import { holderOf, isIdentity, referencesOf } from './permissions/identities.ts';
import { isMigrator } from './permissions/interim.ts';
import type { Note } from './problems.ts';
import type { Inventory } from './read/inventory.ts';
import type { Records } from './records.ts';
import { removalOf, type Step } from './steps.ts';

export interface DeselectionScope {
  /** The source's untranslated items, by their destination names. */
  readonly originals: ReadonlyMap<string, Item>;
  /** The source ARNs of the identities that this run migrates. */
  readonly chosen: ReadonlySet<string>;
  readonly here: Inventory;
  readonly records: Records;
  readonly migrator: Identity;
  /** The values of `--accept`. */
  readonly accepted: readonly string[];
  isSelected(item: Item): boolean;
}

/**
 * Returns the steps for the deselected identities, and the ARNs of those that the steps propose to delete.
 * Only the first cutover has such steps. Every run reports the identities that stay.
 */
export function planDeselected(
  scope: DeselectionScope,
  isFirstCutover: boolean,
  note: Note,
): { readonly steps: readonly Step[]; readonly leaving: ReadonlySet<string> } {
  const deselected = [...scope.here.items.values()].filter((item) => isDeselected(item, scope));
  const steps = isFirstCutover ? deselected.map((item) => planStep(item, scope)) : [];
  const leaving = new Set(steps.flatMap(({ item, verdict }) => (verdict === 'differs' ? [] : item.arn)));
  for (const { arn } of deselected) if (!leaving.has(arn)) note('no-longer-selected', arn);
  return { steps, leaving };
}

/**
 * Returns the first cutover's step for a deselected identity. The step has the verdict `differs` if the
 * identity stays, and otherwise deletes it. Either step needs the user's answer.
 */
function planStep(present: Item, scope: DeselectionScope): Step {
  const step = { ...removalOf(present), present, stage: 'early' } as const;
  const keep = keepDecisionOf(present, scope);
  if (isKept(present, scope)) return { ...step, verdict: 'differs', decision: keep };
  if (!isLeaving(present, scope)) {
    const reason = isMigrator(present.arn, scope.migrator)
      ? 'you run the migration with it'
      : 'it applies to an identity that stays';
    const text = `${keep.text} The command cannot delete it, because ${reason}.`;
    return { ...step, verdict: 'differs', decision: { ...keep, text } };
  }
  const removal = removalDecisionOf(present);
  const text = `${removal.text} To keep it as it is, add --accept ${keep.id} instead.`;
  return {
    ...step,
    // A group or policy is deleted only after each identity that uses it was deleted or updated.
    item: { ...step.item, needs: findHolders(present, scope).map(({ name }) => name) },
    verdict: scope.accepted.includes(removal.id) ? 'write' : 'ask-write',
    decision: { ...removal, text, keepId: keep.id },
  };
}

const FINDING =
  'An earlier run copied it, and --except now leaves it out. Its copy may allow what the source has revoked.';

const removalDecisionOf = ({ name }: Item): Decision =>
  newDecision(name, `${FINDING} If you accept, the copy is deleted, with any access keys.`, undefined, false);

/** Returns the decision to keep an identity. An answer ends when the identity changes on either side. */
function keepDecisionOf({ name }: Item, { originals, here }: DeselectionScope): Decision {
  const valuesIn = (items: ReadonlyMap<string, Item>) => ({
    identity: items.get(name)?.value,
    trust: items.get(`${name}#trust`)?.value,
  });
  const about = { source: valuesIn(originals), here: valuesIn(here.items) };
  return newDecision(name, `${FINDING} If you accept, the copy stays as it is.`, about, false);
}

function isDeselected(item: Item, scope: DeselectionScope): boolean {
  if (!isIdentity(item) || !isCopy(item, scope)) return false;
  const original = scope.originals.get(item.name);
  // Selectors do not apply to the copy of an AWS managed policy, which comes with the identities that use it.
  if (original === undefined && isAwsPolicyCopy(item.arn)) return false;
  return !scope.isSelected(original ?? item);
}

/** Returns whether an earlier run has written the item, and no run has finished deleting it. */
function isCopy({ name }: Item, { records }: DeselectionScope): boolean {
  const record = records.get(name);
  return record?.state === 'begun' || (record?.state === 'done' && record.wanted !== ABSENT);
}

/**
 * Returns whether the plan proposes to delete a deselected identity. It never proposes that for a group or
 * policy that would still be in use, because its holders would lose its Denies or their permissions boundary.
 */
function isLeaving(item: Item, scope: DeselectionScope): boolean {
  if (isKept(item, scope) || isMigrator(item.arn, scope.migrator)) return false;
  return findHolders(item, scope).every((holder) =>
    isDeselected(holder, scope) ? isLeaving(holder, scope) : followsSource(holder, scope),
  );
}

/** Returns whether the user has chosen to keep an identity. This run's answer overrides an earlier one. */
function isKept(item: Item, scope: DeselectionScope): boolean {
  const { accepted, records } = scope;
  const keep = keepDecisionOf(item, scope);
  if (accepted.includes(keep.id)) return true;
  return records.has(acceptanceOf(keep)) && !accepted.includes(removalDecisionOf(item).id);
}

/** Returns whether this run updates or deletes a selected identity, so that it matches the source. */
function followsSource(item: Item, scope: DeselectionScope): boolean {
  const original = scope.originals.get(item.name);
  return isCopy(item, scope) && (original === undefined || scope.chosen.has(original.arn));
}

/** Returns the destination's users, groups and roles that use a group or policy. */
const findHolders = ({ arn }: Item, { here }: DeselectionScope): readonly Item[] =>
  [...here.items.values()].filter((item) => {
    const holder = holderOf(item);
    return holder !== undefined && referencesOf(holder).includes(arn);
  });
