/**
 * Determines the phase of each key and bucket in a migration. A resource is first a mirror, which follows the
 * source and is closed to applications. After its cutover, it is open and no longer follows the source.
 *
 * The destination stores *records* of the migration's progress. In names, `here` means the destination.
 */

import type { Identity } from '../sdk/identity.ts';
import type { Item } from './items.ts';
import { hasInterimPolicy, kinds } from './kinds.ts';
import { migratorIdOf } from './permissions/interim.ts';
import type { Inventory } from './read/inventory.ts';
import type { Records } from './records.ts';

/** The name of the cutover record that covers users, groups, roles, policies and providers. */
export const IDENTITIES_CUTOVER = 'identities';

/** Returns the name of the record that identifies the user or role that began a resource's cutover. */
export const openerOf = (arn: string): string => `${arn}#opener`;

export interface Phases {
  /** The ARNs of the keys and buckets that are cut over. */
  readonly cutOver: ReadonlySet<string>;
  /** The ARNs of the selected keys and buckets that an interrupted cutover has left closed. */
  readonly unopened: ReadonlySet<string>;
  /** Whether there has been a cutover. The copied identities are then in use, and are no longer changed. */
  readonly hasCutOver: boolean;
}

/** Returns the phases of the selected resources. */
export function findPhases(
  selected: readonly Item[],
  here: Inventory,
  records: Records,
  migrator: Identity,
): Phases {
  const cutOver = new Set<string>();
  const unopened = new Set<string>();
  for (const [arn, state] of records.cutovers) if (state === 'open') cutOver.add(arn);
  for (const item of selected) {
    if (!hasInterruptedCutover(item, records) || cutOver.has(item.arn)) continue;
    const access = accessAfterInterruption(item, here, records, migrator);
    if (access === 'open') cutOver.add(item.arn);
    if (access === 'closed') unopened.add(item.arn);
  }
  const mayBeOpen = [...records.cutovers].some(([arn, state]) => state === 'opening' && !unopened.has(arn));
  return { cutOver, unopened, hasCutOver: cutOver.size > 0 || mayBeOpen };
}

/** Returns whether the item is a key or bucket whose cutover has begun, but is not recorded as finished. */
function hasInterruptedCutover({ kind, arn }: Item, records: Records): boolean {
  const record = kinds[kind].isContainer ? records.get(arn) : undefined;
  return record !== undefined && record.state !== 'begun' && records.cutovers.get(arn) === 'opening';
}

/**
 * Returns whether an interrupted cutover has opened a resource. A cutover sets the resource's policy last,
 * which replaces a restrictive *interim policy*. So the policy shows whether the resource is open.
 */
function accessAfterInterruption(
  { arn, listing = '' }: Item,
  here: Inventory,
  records: Records,
  migrator: Identity,
): 'open' | 'closed' | 'unknown' {
  if (records.get(arn)?.state === 'kept') return 'open';
  const policy = `${arn}#policy`;
  const isUnread = [arn, policy, listing].some((name) => here.unread.has(name));
  if (!isUnread) return hasInterimPolicy(here.items.get(policy)) ? 'closed' : 'open';
  // The policy cannot be read, perhaps because the resource's real policy denies that. The interim policy
  // allows the user who began the cutover, so a denial for that user shows that the real policy is set.
  const isOpener = records.getText(openerOf(arn)) === migratorIdOf(migrator);
  const isDenied = isOpener && (here.denied.has(arn) || here.denied.has(policy));
  const state = records.get(policy)?.state;
  return state === 'done' || (state === 'begun' && isDenied) ? 'open' : 'unknown';
}
