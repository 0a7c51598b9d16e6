/**
 * Adds notes to a migration plan: what the run leaves out, which policies need editing, and which access
 * exists at the destination but not at the source. In names, `here` means the destination.
 */
import { isObject } from '../../base/text/json.ts';
import { admitsMigrator, type DesiredScope, type DesiredState } from './desired-state.ts';
import { type Item, lastPartOf, ofKind, type PolicyJson } from './items.ts';
import { policiesOf } from './kinds.ts';
import { mayAllow } from './permissions/compare.ts';
import { holderOf } from './permissions/identities.ts';
import { isInterim, isMigrator } from './permissions/interim.ts';
import { writeProposal } from './permissions/proposals.ts';
import { isAllow, statementsOf } from './permissions/translate.ts';
import type { Note } from './problems.ts';
import { findSettingsLeftOut } from './read/buckets.ts';
import { forEachConcurrently, type Inventory } from './read/inventory.ts';
import { isSymmetric, keysIn } from './read/keys.ts';
import type { Sides } from './sides.ts';
import type { Step } from './steps.ts';

export async function noteLeftOut({ from }: Sides, { source, copies, note }: DesiredScope): Promise<void> {
  if (from.identity === undefined) note('buckets-only', from.name);
  for (const [name, error] of source.unread)
    note(name.startsWith(keysIn('')) ? 'region-unreadable' : 'unreadable', `${name} (${error})`);
  for (const arn of copies.keys()) note('policy-copied', arn);
  await forEachConcurrently(ofKind(source.items.values(), 'bucket'), async ({ arn, region }) => {
    for (const name of await findSettingsLeftOut(from, lastPartOf(arn), region))
      note('setting-left-out', `${arn}: ${name}`);
  });
}

/**
 * Writes a proposal file for each policy that cannot be translated, and reports it. `existing` has the items
 * that are not copied because their resource already existed at the destination.
 */
export function noteProposals(
  steps: readonly Step[],
  existing: readonly DesiredState[],
  { note, policyFolder }: DesiredScope,
): void {
  const noteAll = (cause: 'needs-policy' | 'needs-policy-in-use', { proposals }: DesiredState) => {
    for (const proposal of proposals) {
      const path = writeProposal(policyFolder, proposal);
      note(cause, `${proposal.subject}: ${proposal.obstacles.join(' ')} Proposal: ${path}`);
    }
  };
  for (const step of steps) {
    const { verdict, present } = step;
    if (verdict === 'removed-here') continue;
    const isClosed =
      verdict === 'write' ||
      verdict === 'ask-write' ||
      (present ? policiesOf(present).some(isInterim) : verdict !== 'unreadable');
    noteAll(isClosed ? 'needs-policy' : 'needs-policy-in-use', step);
  }
  for (const desired of existing) noteAll('needs-policy-in-use', desired);
}

/**
 * Reports the roles that trust an AWS service, such as ECS, Lambda or EC2. No service assumes roles in
 * Lockholm.
 */
export function noteServiceRoles(steps: readonly Step[], note: Note): void {
  for (const { item, proposals } of steps) {
    if (item.kind !== 'trust') continue;
    const trustsService = statementsOf(proposals[0]?.proposed ?? item.value).some(
      (statement) => isAllow(statement) && isObject(statement.Principal) && 'Service' in statement.Principal,
    );
    if (trustsService) note('service-role', item.arn);
  }
}

/**
 * Reports the key policies that will prevent later runs from using their keys. `outside` has the ARNs of the
 * source's buckets that are neither selected nor cut over (already opened to applications).
 */
export function noteKeyPolicies(
  steps: readonly Step[],
  outside: readonly string[],
  { migrator, note, source }: DesiredScope,
): void {
  for (const { item, stage, proposals, sourceName } of steps) {
    if (item.kind !== 'key-policy' || stage !== 'cutover' || proposals.length > 0) continue;
    if (!isSymmetric(source.keys.get(sourceName.replace('#policy', '')) ?? {})) continue;
    const admits = (...actions: string[]) =>
      actions.every((each) => admitsMigrator(item.value, migrator, each));
    if (!admits('kms:Encrypt', 'kms:Decrypt')) note('blocks-adoption', item.arn);
    if (outside.length > 0 && !admits('kms:GenerateDataKey', 'kms:Decrypt')) note('blocks-buckets', item.arn);
  }
}

interface NewAccess extends Pick<DesiredScope, 'migrator' | 'note'> {
  readonly here: Inventory;
  readonly steps: readonly Step[];
}

/**
 * Reports access to the migrated resources that their policies do not show: through copied identity
 * providers, and through users and roles that exist only at the destination.
 */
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
