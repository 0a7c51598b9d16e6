/** Lists what a run leaves out, and what gives access here that the source does not. */
import { type Item, lastPartOf, ofKind, type PolicyJson } from './items.ts';
import { findSettingsLeftOut } from './read/buckets.ts';
import { forEachInLanes, type Inventory } from './read/inventory.ts';
import { keysIn } from './read/keys.ts';
import { mayAllow } from './rights/compare.ts';
import { holderOf } from './rights/identities.ts';
import { isMigrator } from './rights/interim.ts';
import { statementsOf } from './rights/translate.ts';
import type { Sides } from './sides.ts';
import type { Step } from './steps.ts';
import type { WantedScope } from './wanted.ts';

export async function noteLeftOut(
  { from }: Sides,
  { source, chosen, copies, note }: WantedScope,
): Promise<void> {
  if (from.identity === undefined) note('buckets-only', from.name);
  for (const [name, error] of source.unread)
    note(name.startsWith(keysIn('')) ? 'region-unreadable' : 'unreadable', `${name} (${error})`);
  for (const arn of copies.keys()) note('policy-copied', arn);
  for (const { arn } of ofKind(source.items.values(), 'user')) if (chosen.has(arn)) note('credentials', arn);
  await forEachInLanes(ofKind(source.items.values(), 'bucket'), async ({ arn, region }) => {
    for (const name of await findSettingsLeftOut(from, lastPartOf(arn), region))
      note('setting-left-out', `${arn}: ${name}`);
  });
}

interface NewAccess extends Pick<WantedScope, 'migrator' | 'note'> {
  readonly here: Inventory;
  readonly steps: readonly Step[];
}

/** Lists the principals and providers that can reach what comes, and that its policies do not show. */
export function noteNewAccess({ here, steps, migrator, note }: NewAccess): void {
  const written = steps.flatMap(({ verdict, item }) => (verdict === 'write' ? item : []));
  for (const { arn } of ofKind(written, 'provider')) note('provider', arn);
  if (!written.some(({ kind }) => kind === 'key' || kind === 'bucket')) return;
  const names = new Set(steps.map(({ item }) => item.name));
  for (const { kind, arn } of here.items.values())
    if ((kind === 'user' || kind === 'role') && !names.has(arn) && !isMigrator(arn, migrator))
      note('only-here', arn);
}

/** Returns the names of the policies that allow Lockholm's own actions, as `*` and most `NotAction`s do. */
export function findOwnActions(
  items: readonly Item[],
  builtIn: ReadonlyMap<string, PolicyJson>,
): readonly string[] {
  const policies = items.flatMap((item): (readonly [string, PolicyJson | undefined])[] =>
    item.kind === 'policy'
      ? [[item.arn, item.value?.document]]
      : Object.entries(holderOf(item)?.inline ?? {}).map(([name, policy]) => [`${item.arn}#${name}`, policy]),
  );
  return [...policies, ...builtIn].flatMap(([name, policy]) =>
    statementsOf(policy).some((statement) => mayAllow(statement, 'lockholm:*')) ? name : [],
  );
}
