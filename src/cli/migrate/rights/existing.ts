/**
 * Checks the resources and identities that existed here before the migration. They keep their own policies,
 * so they can take the place of the source's only if those policies have the source's restrictions.
 */
import { type Item, ofKind, type PolicyJson } from '../items.ts';
import { allowsNoMore, hasDeniesOf } from './compare.ts';
import { holderOf } from './identities.ts';
import { statementsOf } from './translate.ts';

/** The items of one side, by this server's names. */
type Items = ReadonlyMap<string, Item>;

export interface BothSides {
  readonly wanted: Items;
  readonly here: Items;
  /** The documents of the AWS managed policies that this server has, by ARN. */
  readonly builtIn: ReadonlyMap<string, PolicyJson>;
}

/** Returns whether the resource or identity of this ARN lacks a Deny or a boundary that the source has. */
export function lacksRestriction(arn: string, { wanted, here, builtIn }: BothSides): boolean {
  const statementsIn = (items: Items, name: string): ReturnType<typeof statementsOf> => {
    const item = items.get(name);
    const holder = holderOf(item);
    if (holder !== undefined)
      return [
        ...Object.values(holder.inline).flatMap(statementsOf),
        ...[...holder.attached, ...holder.groups].flatMap((each) => statementsIn(items, each)),
      ];
    if (item?.kind === 'policy') return statementsOf(item.value?.document);
    const policy = items.get(`${name}#policy`);
    const isResourcePolicy = policy?.kind === 'bucket-policy' || policy?.kind === 'key-policy';
    return statementsOf(isResourcePolicy ? policy.value : builtIn.get(name));
  };
  const ours = { Statement: statementsIn(here, arn) };
  const theirs = { Statement: statementsIn(wanted, arn) };
  const boundary = holderOf(wanted.get(arn))?.boundary;
  if (boundary !== undefined && boundary !== holderOf(here.get(arn))?.boundary) return true;
  // A boundary also restricts by what it does not allow.
  const isBoundary = [...ofKind(wanted.values(), 'user'), ...ofKind(wanted.values(), 'role')].some(
    ({ value }) => value?.boundary === arn,
  );
  return isBoundary ? !allowsNoMore(ours, theirs) : !hasDeniesOf(ours, theirs);
}
