/**
 * Decides which IAM users, groups, roles and policies a migration copies, and translates their references.
 */
import type { Item, PolicyHolder, PolicyJson } from '../items.ts';
import type { Note } from '../problems.ts';
import { isAwsManaged } from '../read/iam.ts';
import type { Inventory } from '../read/inventory.ts';
import type { Selection } from '../selection.ts';
import { rename, type Translation } from './names.ts';
import { isAllow, statementsOf } from './translate.ts';

type IdentityItem = Extract<Item, { kind: 'policy' | 'provider' | 'group' | 'user' | 'role' }>;

export const isIdentity = (item: Item): item is IdentityItem =>
  ['policy', 'provider', 'group', 'user', 'role'].includes(item.kind);

export const holderOf = (item: Item | undefined): PolicyHolder | undefined =>
  item?.kind === 'group' || item?.kind === 'user' || item?.kind === 'role' ? item.value : undefined;

/** Returns the ARNs of the permissions boundary, managed policies and groups of a user, group or role. */
export const referencesOf = ({ boundary, attached, groups }: PolicyHolder): readonly string[] => [
  ...(boundary === undefined ? [] : [boundary]),
  ...attached,
  ...groups,
];

const hasDeny = (policy: PolicyJson): boolean => !statementsOf(policy).every(isAllow);

/**
 * Returns the ARNs of the source identities to migrate. An identity is left out if it would lose a Deny or
 * its permissions boundary.
 */
export function chooseIdentities(source: Inventory, selection: Selection, note: Note): ReadonlySet<string> {
  const chosen = new Set<string>();
  const identities = [...source.items.values()].filter(isIdentity);
  for (const { kind, arn, value } of identities) {
    if (!selection.includes({ kind, arn, tags: value?.tags })) continue;
    if (/:role\/aws-(?:reserved|service-role)\//.test(arn)) note('aws-role', arn);
    else chosen.add(arn);
  }
  const mayDeny = (arn: string): boolean => {
    const item = source.items.get(arn);
    const holder = holderOf(item);
    if (holder !== undefined)
      return Object.values(holder.inline).some(hasDeny) || holder.attached.some(mayDeny);
    return item?.kind !== 'policy' || item.value === undefined || hasDeny(item.value.document);
  };
  // Groups are listed before users, so a user's groups are already decided when the user is checked.
  for (const item of identities.filter(({ arn }) => chosen.has(arn))) {
    const holder = holderOf(item);
    const isMissing = (arn: string) => !chosen.has(arn) && !isAwsManaged(arn) && !source.unread.has(arn);
    const missing = holder === undefined ? [] : referencesOf(holder).filter(isMissing);
    if (missing.some((arn) => arn === holder?.boundary || mayDeny(arn))) {
      chosen.delete(item.arn);
      note('deny-left-out', item.arn);
    } else if (missing.length > 0) note('not-selected', item.arn);
  }
  return chosen;
}

/** Translates a user, group or role. `needs` has the ARNs that must exist before it is written. */
export function translateHolder(
  arn: string,
  holder: PolicyHolder,
  isLeftOut: (arn: string) => boolean,
  translation: Translation,
  translateInline: (subject: string, policy: PolicyJson) => PolicyJson | undefined,
): { readonly value: PolicyHolder; readonly needs: readonly string[] } {
  const renameAll = (arns: readonly string[]) =>
    arns.filter((each) => !isLeftOut(each)).map((each) => rename(each, translation));
  const inline = Object.entries(holder.inline).flatMap(([name, policy]) => {
    const translated = translateInline(`${arn}#${name}`, policy);
    return translated === undefined ? [] : [[name, translated] as const];
  });
  const value = {
    ...holder,
    inline: Object.fromEntries(inline),
    attached: renameAll(holder.attached),
    groups: renameAll(holder.groups),
    boundary: holder.boundary && rename(holder.boundary, translation),
  };
  return { value, needs: referencesOf(value) };
}
