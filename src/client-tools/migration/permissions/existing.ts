/**
 * Checks whether the destination of a migration allows more than the source, for resources and identities
 * that the migration does not change. A resource or identity that existed at the destination before the
 * migration keeps its own policies. It can stand in for its namesake at the source only if those policies
 * have the same restrictions.
 */
import { digestOf, type Item, ofKind, type PolicyJson } from '../items.ts';
import { allowsNoMore, hasDeniesOf } from './compare.ts';
import { holderOf } from './identities.ts';
import { statementsOf } from './translate.ts';

/** The items (resources and settings) of the source or the destination, by their destination names. */
type Items = ReadonlyMap<string, Item>;

export interface BothSides {
  /** The source's items, translated for the destination. */
  readonly wanted: Items;
  /** The items that the destination has. */
  readonly here: Items;
  /** The documents of the AWS managed policies that this server has, by ARN. */
  readonly builtIn: ReadonlyMap<string, PolicyJson>;
}

/**
 * Returns whether the resource or identity with this ARN lacks a Deny or a permissions boundary that it has
 * at the source.
 */
export function lacksRestriction(arn: string, { wanted: desired, here, builtIn }: BothSides): boolean {
  const statementsIn = (items: Items, name: string) => statementsFor(name, items, builtIn);
  const ours = { Statement: statementsIn(here, arn) };
  const theirs = { Statement: statementsIn(desired, arn) };
  const boundary = holderOf(desired.get(arn))?.boundary;
  if (boundary !== undefined && boundary !== holderOf(here.get(arn))?.boundary) return true;
  // A policy that is used as a permissions boundary must also allow no more than at the source.
  const isBoundary = [...ofKind(desired.values(), 'user'), ...ofKind(desired.values(), 'role')].some(
    ({ value }) => value?.boundary === arn,
  );
  return isBoundary ? !allowsNoMore(ours, theirs) : !hasDeniesOf(ours, theirs);
}

/** Returns the statements of a resource's policy, or all those that apply to an identity. */
export function statementsFor(
  name: string,
  items: Items,
  builtIn: BothSides['builtIn'],
): ReturnType<typeof statementsOf> {
  const item = items.get(name);
  const holder = holderOf(item);
  if (holder !== undefined)
    return [
      ...Object.values(holder.inline).flatMap(statementsOf),
      ...[...holder.attached, ...holder.groups].flatMap((each) => statementsFor(each, items, builtIn)),
    ];
  if (item?.kind === 'policy') return statementsOf(item.value?.document);
  const policy = items.get(`${name}#policy`);
  const isResourcePolicy = policy?.kind === 'bucket-policy' || policy?.kind === 'key-policy';
  return statementsOf(isResourcePolicy ? policy.value : builtIn.get(name));
}

/**
 * Returns whether the source may have revoked access that the destination still grants. `item` is the
 * source's translated item, and `present` is the destination's. If in doubt, returns true.
 */
export function isRevocation(item: Item, present: Item | undefined, sides: BothSides): boolean {
  switch (item.kind) {
    case 'description':
    case 'rotation':
    case 'cors':
    case 'lifecycle':
    case 'suspension':
    case 'versioning':
      return false;
    case 'key':
    case 'disabled':
      // Disabling or deleting the source's key is no revocation. It is the last step of a migration, and must
      // not be repeated at the destination.
      return false;
    case 'grant':
      return item.value === undefined;
    case 'block':
    case 'account-block':
      return item.value !== undefined;
    case 'policy':
      if (present?.kind !== 'policy' || item.value === undefined) return true;
      return exceeds(present.value?.document, item.value.document);
    case 'trust':
    case 'key-policy':
    case 'bucket-policy':
      return present?.kind !== item.kind || exceeds(present.value, item.value);
    case 'user':
    case 'group':
    case 'role':
      return hasIdentityLostAccess(item, present, sides);
    default:
      return true;
  }
}

/** Returns whether the destination's policy (`ours`) may allow more than the source's. */
const exceeds = (ours: PolicyJson | undefined, theirs: PolicyJson | undefined): boolean =>
  !allowsNoMore(ours ?? {}, theirs ?? {});

/** Returns whether a user, group or role may have less access at the source than at the destination. */
function hasIdentityLostAccess(item: Item, present: Item | undefined, sides: BothSides): boolean {
  const [ours, theirs] = [holderOf(present), holderOf(item)];
  if (ours === undefined || theirs === undefined) return true;
  const all = (items: Items) => ({ Statement: statementsFor(item.arn, items, sides.builtIn) });
  const remaining = [...theirs.attached, ...theirs.groups];
  return (
    (theirs.boundary !== undefined && theirs.boundary !== ours.boundary) ||
    digestOf(theirs.tags) !== digestOf(ours.tags) ||
    (theirs.maxSessionSeconds ?? 0) < (ours.maxSessionSeconds ?? 0) ||
    ![...ours.attached, ...ours.groups].every((arn) => remaining.includes(arn)) ||
    exceeds(all(sides.here), all(sides.wanted))
  );
}
