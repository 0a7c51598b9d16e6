/**
 * Builds the plan of a `lockholm migrate` run. It reads the configuration of the source and of the
 * destination (`here`) as items, translates the source's items, and decides what to do with each. Neither
 * account is changed.
 *
 * An *item* is a resource or one of its settings. *Records* are the migration's state, which the destination
 * stores. Keys and buckets stay closed to applications until their *cutover*. A *stop* is a question that the
 * user must accept before the run can continue.
 */

import { Failure } from '../../base/failure.ts';
import type { MigrationOptions } from './contract.ts';
import { acceptanceOf, type Decision, newDecision } from './decisions.ts';
import { type DeselectionScope, planDeselected } from './deselected.ts';
import { type DesiredScope, findDesired, renameItem } from './desired-state.ts';
import { digestOf, type Item } from './items.ts';
import { hasInterimPolicy } from './kinds.ts';
import { addAwsPolicies, isAwsPolicyCopy } from './permissions/aws-policies.ts';
import { findCopyEditors } from './permissions/copy-editors.ts';
import { lacksRestriction } from './permissions/existing.ts';
import { chooseIdentities, isIdentity } from './permissions/identities.ts';
import { isMigrator } from './permissions/interim.ts';
import { findPhases, type Phases } from './phases.ts';
import {
  findOwnActions,
  noteKeyPolicies,
  noteLeftOut,
  noteNewAccess,
  noteProposals,
  noteServiceRoles,
} from './plan-notes.ts';
import type { Note } from './problems.ts';
import { type ReadScope, readAccount, readsOf } from './read/account.ts';
import { BUCKETS } from './read/buckets.ts';
import { IDENTITIES, PROVIDERS } from './read/iam.ts';
import type { Inventory } from './read/inventory.ts';
import { keysIn } from './read/keys.ts';
import { findOrganizationStops } from './read/organization.ts';
import { Records } from './records.ts';
import type { Selection } from './selection.ts';
import type { Sides } from './sides.ts';
import { planSteps, type Step } from './steps.ts';

export interface Plan {
  readonly steps: readonly Step[];
  /** The questions for the user that were not accepted in an earlier run. */
  readonly decisions: readonly Decision[];
  readonly source: Inventory;
  readonly here: Inventory;
  readonly records: Records;
  readonly phases: Phases;
  /** The destination names of the items that cannot be read at the source. */
  readonly unread: ReadonlySet<string>;
  /**
   * The ARNs of the resources and identities that already existed here, and may lack one of the source's
   * restrictions.
   */
  readonly lacksRestriction: ReadonlySet<string>;
  /**
   * Returns whether the source has deleted the key with this destination ARN, according to a complete
   * listing.
   */
  isKeyDeleted(arn: string): boolean;
  /** Reads the source again, and returns the source names of the items that have changed since the plan. */
  findChanges(): Promise<ReadonlySet<string>>;
}

/** Reads both sides and returns the plan. Problems that do not stop the run are reported through `note`. */
export async function makePlan(
  sides: Sides,
  selection: Selection,
  options: MigrationOptions,
  note: Note,
): Promise<Plan> {
  const { from, to } = sides;
  const records = await Records.load(to.lockholm, from.name, from.identity?.account);
  const sourceScope: ReadScope = {
    identity: from.identity,
    regions: options.region ?? [],
    keyRegions: options.region,
    isSelected: (candidate) => selection.includes(candidate),
  };
  const { inventory: source, keyRegions } = await readAccount(from, sourceScope);
  if (from.identity === undefined && source.unread.has(BUCKETS))
    throw new Failure(`The buckets of ${from.label} cannot be listed: ${source.unread.get(BUCKETS)}`);
  const chosen = chooseIdentities(source, selection, note);
  if (source.unread.size === 0) selection.requireMatches();
  ignoreExcepted(source, selection, keyRegions);

  const { copies, builtIn, uncopied } = await addAwsPolicies(sides, source, chosen);
  const copyArns = [...copies.values()];
  // A source that was itself migrated has its own policies under the path of the copies.
  const earlierCopies = records
    .findCopied()
    .filter((arn) => isAwsPolicyCopy(arn) && !copyArns.includes(arn) && !source.items.has(arn));
  const stops = [...findAccountStops(sides), ...(await findOrganizationStops(from))];
  const scope: DesiredScope = {
    fromAccount: from.identity?.account,
    toAccount: to.identity.account,
    keptAccounts: options.keepAccount ?? [],
    principals: chosen,
    uniqueIds: source.uniqueIds,
    copies,
    earlierCopies,
    note,
    stop: (decision) => stops.push(decision),
    source,
    chosen,
    migrator: to.identity,
    hasKeyStore: options.keyStore !== undefined,
    keysHere: new Map(),
    policyFolder: options.policies,
  };
  const renameAll = (names: Iterable<string>) => new Set([...names].map((name) => renameItem(name, scope)));
  const atSource = renameAll([...source.items.keys(), ...source.unselected, ...source.unread.keys()]);
  const unselected = renameAll(source.unselected);
  const hereScope: ReadScope = {
    identity: from.identity && to.identity,
    regions: [],
    // Read only the Regions that have relevant keys, because the destination may not serve other Regions.
    keyRegions: keyRegions.filter((region) => hasKeys(source, region) || records.hasKeysIn(region)),
    isSelected: ({ arn }) => !unselected.has(arn) && (atSource.has(arn) || records.has(arn)),
  };
  const { inventory: here } = await readAccount(to, hereScope);
  // Pass the resources of both sides, because a resource that was deleted only at the source is still in use
  // here.
  const renamed = [...source.items.values()].map((item) => ({ ...item, arn: renameItem(item.arn, scope) }));
  const phases = findPhases([...renamed, ...here.items.values()], here, records, to.identity);
  const deselection: DeselectionScope = {
    originals: new Map(
      [...source.items].flatMap(([name, item]) =>
        copies.has(name) ? [] : [[renameItem(name, scope), item] as const],
      ),
    ),
    chosen,
    here,
    records,
    migrator: to.identity,
    accepted: options.accept ?? [],
    isSelected: (item) => isInScope(item, selection, options),
  };
  const isFirstCutover = options.cutover === true && !phases.hasCutOver;
  const { steps: deselected, leaving } = planDeselected(deselection, isFirstCutover, note);
  const principals = findPrincipals(scope, here, records, phases, leaving);
  const listings = renameAll(source.listings);
  const desired = findDesired({ ...scope, principals, keysHere: here.keys });
  const bothSides = {
    wanted: new Map(desired.map(({ item }) => [item.name, item])),
    here: here.items,
    builtIn,
  };
  stops.push(...findCopyEditors([...copyArns, ...earlierCopies], bothSides));
  // A selected key loses each grant and alias that it does not have at the source. That includes an alias
  // that now points to an unselected key, because policies can grant access by a key's aliases.
  const belongsToKey = (item: Item) =>
    item.kind === 'grant' || (item.kind === 'alias' && bothSides.wanted.has(item.value ?? ''));
  const steps = planSteps({
    wanted: desired,
    deselected,
    phases,
    bothSides,
    here,
    records,
    migrator: to.identity,
    note,
    isGone: (item) =>
      listings.has(item.listing ?? '') &&
      (belongsToKey(item) || !atSource.has(item.name)) &&
      !isAwsPolicyCopy(item.arn) &&
      isInScope(item, selection, options),
  });
  requireOwnBuckets(steps, records);
  // Report copied items that can no longer be read here. The source may have revoked them, and only their
  // records show that they still exist here.
  const planned = new Set(steps.map(({ item }) => item.name));
  const mayBeRevoked = (name: string) => !atSource.has(name) || (isFirstCutover && name.includes(':iam:'));
  for (const name of records.findCopied().filter((each) => !planned.has(each) && mayBeRevoked(each))) {
    const failed = readsOf(name).find((read) => here.unread.has(read));
    if (failed !== undefined) note('unreadable-here', `${name} (${here.unread.get(failed)})`);
  }
  const existing = findExisting(steps, records);
  // The migrating user is exempt: as an administrator of this account, it could remove any restriction.
  const lacking = new Set(
    [...existing].filter((arn) => !isMigrator(arn, to.identity) && lacksRestriction(arn, bothSides)),
  );
  for (const arn of lacking) note('lacks-restriction', arn);
  const unread = renameAll(source.unread.keys());
  // A policy that cannot be read at the source may have a Deny.
  const unchecked = [...existing].filter((arn) => unread.has(`${arn}#policy`));
  const copied = steps.filter(({ item }) => !existing.has(item.arn));
  noteProposals(
    copied,
    desired.filter(({ item }) => lacking.has(item.arn) && item.kind !== 'trust'),
    scope,
  );
  noteServiceRoles(copied, note);
  for (const { item } of copied) if (item.kind === 'user' && item.value) note('credentials', item.arn);
  const outside = [...unselected].filter((arn) => arn.includes(':s3:::') && !phases.cutOver.has(arn));
  noteKeyPolicies(copied, outside, scope);
  await noteLeftOut(sides, scope);
  noteNewAccess({ here, steps, migrator: to.identity, note });
  const items = steps.map(({ item }) => item);
  if (!from.isLockholm) for (const name of findOwnActions(items, uncopied)) note('own-actions', name);
  const open = stops.filter((stop) => !records.has(acceptanceOf(stop)));
  const asked = steps.flatMap(({ decision, verdict }) =>
    decision === undefined || (verdict === 'differs' && records.has(acceptanceOf(decision))) ? [] : decision,
  );
  const decisions = [...open, ...asked];
  // Keep new roles closed while an existing identity lacks a Deny that it has at the source. That Deny might
  // have kept the identity from assuming those roles.
  const needs = [...lacking].filter((arn) => arn.includes(':iam:'));
  const opensRole = ({ item, present, proposals }: Step) =>
    item.kind === 'trust' && proposals.length === 0 && (present === undefined || hasInterimPolicy(present));
  return {
    steps: steps.map((step) => (opensRole(step) ? { ...step, item: { ...step.item, needs } } : step)),
    decisions: [...new Map(decisions.map((decision) => [decision.id, decision])).values()],
    source,
    here,
    records,
    phases,
    unread,
    lacksRestriction: new Set([...lacking, ...unchecked]),
    isKeyDeleted: (arn) => listings.has(keysIn(arn.split(':')[3] ?? '')) && !atSource.has(arn),
    async findChanges() {
      const { inventory: now } = await readAccount(from, { ...sourceScope, keyRegions });
      const all = [...source.items.values(), ...now.items.values()].filter(
        (item) => !copies.has(item.name) && isInScope(item, selection, options),
      );
      const differs = (name: string) =>
        digestOf(source.items.get(name)?.value) !== digestOf(now.items.get(name)?.value);
      ignoreExcepted(now, selection, keyRegions);
      // An item that has become unreadable counts as changed, even if it was absent before.
      const hidden = [...now.unread.keys()].filter((name) => !source.unread.has(name));
      return new Set([...all.map(({ name }) => name).filter(differs), ...hidden]);
    },
  };
}

/**
 * Throws Failure if a bucket contains copies from another account of the same source. The server does not
 * record which account an object was copied from, so this run would delete those copies as versions that the
 * source lacks.
 */
function requireOwnBuckets(steps: readonly Step[], records: Records): void {
  for (const { item, verdict } of steps) {
    const account = verdict === 'taken' ? records.findOtherAccount(item.name) : undefined;
    if (account !== undefined)
      throw new Failure(
        `${item.arn} was copied from account ${account}. Check --from, or leave the bucket out with --except.`,
      );
  }
}

/** Returns the ARNs of the resources and identities that existed here before the migration, and still do. */
const findExisting = (steps: readonly Step[], records: Records): ReadonlySet<string> =>
  new Set(
    steps.flatMap(({ item, verdict, present }) => {
      const isKept = verdict === 'taken' || records.get(item.name)?.state === 'kept';
      return isKept && item.name === item.arn && item.kind !== 'account-block' && present ? item.arn : [];
    }),
  );

const hasKeys = (source: Inventory, region: string): boolean =>
  source.keys.keys().some((arn) => arn.split(':')[3] === region);

function isInScope(item: Item, selection: Selection, { region }: MigrationOptions): boolean {
  if (region !== undefined && item.region !== undefined && !region.includes(item.region)) return false;
  if (isIdentity(item)) return selection.includes({ kind: item.kind, arn: item.arn, tags: item.value?.tags });
  return (item.kind !== 'key' && item.kind !== 'bucket') || selection.includes({ ...item, tags: undefined });
}

/**
 * Returns the source ARNs of the identities that will exist at the destination after this run. `leaving` has
 * the destination ARNs of those that the plan proposes to delete because they are no longer selected.
 */
function findPrincipals(
  scope: DesiredScope,
  here: Inventory,
  records: Records,
  { hasCutOver }: Phases,
  leaving: ReadonlySet<string>,
): ReadonlySet<string> {
  const exists = (arn: string): boolean => {
    const name = renameItem(arn, scope);
    if (leaving.has(name)) return false;
    const state = records.get(name)?.state;
    if (state !== 'done' && state !== 'kept') return scope.chosen.has(arn);
    // Until the first cutover, an identity that was deleted here is copied again.
    return here.items.has(name) || here.unread.has(name) || (!hasCutOver && scope.chosen.has(arn));
  };
  return new Set(
    [...scope.source.items.values()]
      .filter(isIdentity)
      .map(({ arn }) => arn)
      .filter(exists),
  );
}

/** Returns a stop if the account number or the partition changes, because all ARNs then change. */
function findAccountStops({ from: { identity }, to }: Sides): readonly Decision[] {
  if (identity === undefined || (identity.account === to.identity.account && identity.partition === 'aws'))
    return [];
  const advice =
    identity.account === to.identity.account
      ? ''
      : ` To keep the number, have the operator run: lockholm account create --id ${identity.account}`;
  const text =
    `ARNs change from arn:${identity.partition} and ${identity.account} to arn:aws and ${to.identity.account}. ` +
    'If you accept, policies are rewritten. Applications need the new ARNs, and messages of the Encryption SDK ' +
    `and SOPS files, which contain the old ones, do not open here.${advice}`;
  return [newDecision(`account ${identity.account}`, text, undefined)];
}

/** Ignores each failed listing whose items `--except` would exclude anyway. */
function ignoreExcepted({ unread }: Inventory, selection: Selection, regions: readonly string[]): void {
  if (selection.excludesAll('user', 'group', 'role', 'policy')) unread.delete(IDENTITIES);
  if (selection.excludesAll('provider')) unread.delete(PROVIDERS);
  if (selection.excludesAll('key')) for (const region of regions) unread.delete(keysIn(region));
}
