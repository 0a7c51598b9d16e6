/**
 * Records what clients were told, and checks the invariants of replication against it:
 *
 * 1. Connected members converge.
 * 2. An acknowledged key is never lost: every member has it, and so does every HSM that connects to one.
 * 3. A revocation is not undone on a member that has stored it, or on a member connected to one.
 *
 * The third is stated without clocks. Each version of an object descends from a *grant*: an administrator's
 * creation of a user or reset of a password, or an owner's new share. A user's own password change continues
 * the grant. A revocation ends the grant that its member had at the time, so only a new grant can undo it.
 */
import { kinds } from '../../../../src/keys/hsm/files/objects.ts';
import type { Change } from '../../../../src/keys/hsm/files/vault.ts';
import type { Member } from './member.ts';

export interface Target {
  readonly kind: 'user' | 'share' | 'key' | 'member';
  readonly id: string;
}

/**
 * - `grant`: begins a grant, or continues the present one if the object exists.
 * - `revoke`: ends the present grant. A password reset also begins a new one.
 * - `discard`: ends the present grant, but the user remains without a password.
 */
export type Effect = 'grant' | 'revoke' | 'discard';

export class Violation extends Error {
  readonly invariant: 'convergence' | 'durability' | 'revocation' | 'health';

  constructor(invariant: Violation['invariant'], message: string) {
    super(message);
    this.invariant = invariant;
  }
}

interface Revocation extends Target {
  readonly grant: string;
  readonly isDiscard: boolean;
  /** The members that must honour it. */
  readonly witnesses: Set<string>;
}

/** The name of every version that is older than the seed. */
const INITIAL = 'initial';

const nameOf = ({ origin, sequence }: Change): string => `${origin}#${sequence}`;

type Pair = readonly [Member, Member];

/** Adds the ids of all members that have a path to one of the given ones. */
function addConnected(ids: Set<string>, connected: readonly Pair[]): void {
  // Iterating over a set also visits the elements that are added meanwhile.
  for (const id of ids)
    for (const pair of connected)
      if (pair.some((each) => each.id === id)) for (const each of pair) ids.add(each.id);
}

export class History {
  readonly #initialPositions: ReadonlyMap<string, number>;
  /** The grant of each version. Keys and members are granted only once, so theirs is INITIAL. */
  readonly #grants = new Map<string, string>();
  readonly #discards = new Set<string>();
  readonly #revocations: Revocation[] = [];
  /** The members that must have each acknowledged key, by handle. */
  readonly #keys = new Map<string, Set<string>>();

  constructor(first: Member) {
    this.#initialPositions = new Map(first.vault.sequences.map(({ origin, sequence }) => [origin, sequence]));
    for (const [handle] of first.vault.entries('key')) this.created(first, handle);
  }

  /** Returns the name of the object's version on a member; undefined if the object does not exist there. */
  versionOf(member: Member, { kind, id }: Target): string | undefined {
    if (member.vault.get(kind, id) === undefined) return undefined;
    if (kind === 'key' || kind === 'member') return INITIAL;
    const change = this.#changesOf(member).find((each) => each.kind === kinds[kind].number && each.id === id);
    return change === undefined ? INITIAL : nameOf(change);
  }

  hasPassword(member: Member, user: string): boolean {
    const version = this.versionOf(member, { kind: 'user', id: user });
    return version !== undefined && !this.#discards.has(version);
  }

  /** Records that a client's call has replaced one version by another, whether or not it is acknowledged. */
  changed(effect: Effect, before: string | undefined, after: string | undefined): void {
    if (after === undefined || after === before) return;
    this.#grants.set(after, before === undefined || effect === 'revoke' ? after : this.#grantOf(before));
    if (effect === 'discard') this.#discards.add(after);
  }

  /** Records an acknowledged revocation. The members that are online count as reached, as in the commands. */
  revoked(member: Member, target: Target, effect: Effect, before: string): void {
    const witnesses = new Set([member.id, ...member.online]);
    this.#revocations.push({
      ...target,
      grant: this.#grantOf(before),
      isDiscard: effect === 'discard',
      witnesses,
    });
  }

  /** Records an acknowledged key. */
  created(member: Member, handle: string): void {
    this.#keys.set(handle, new Set(member.machine.unlocked.hsm.members));
  }

  /** Stops expecting a key, because a client has tried to delete it. */
  forgetKey(handle: string): void {
    this.#keys.delete(handle);
  }

  /** Throws a Violation if a member lacks a key. `connected` MUST have exchanged all messages. */
  checkDurability(members: readonly Member[], connected: readonly Pair[] = []): void {
    for (const [handle, holders] of this.#keys) {
      addConnected(holders, connected);
      for (const { id, vault } of members)
        if (holders.has(id) && vault.get('key', handle) === undefined)
          throw new Violation('durability', `${id} lacks the acknowledged key ${handle}`);
    }
  }

  /** Throws a Violation if a revocation is not in effect. `connected` MUST have exchanged all messages. */
  checkRevocations(members: readonly Member[], connected: readonly Pair[]): void {
    for (const { kind, id, grant, isDiscard, witnesses } of this.#revocations) {
      addConnected(witnesses, connected);
      for (const member of members.filter((each) => witnesses.has(each.id))) {
        // A removed member does not receive its own removal.
        if (kind === 'member' && id === member.id) continue;
        const version = this.versionOf(member, { kind, id });
        if (version === undefined || (isDiscard && this.#discards.has(version))) continue;
        if (this.#grantOf(version) === grant)
          throw new Violation('revocation', `the ${kind} ${id} was revoked, but is valid on ${member.id}`);
      }
    }
  }

  /** Throws a Violation unless the members of each pair have the same objects. */
  checkConvergence(connected: readonly Pair[]): void {
    const objects = new Map(
      [...new Set(connected.flat())].map((member) => [member, this.#objectsOf(member)]),
    );
    for (const [one, other] of connected) {
      const [difference] =
        objects.get(one)?.symmetricDifference(objects.get(other) ?? new Set<string>()) ?? [];
      if (difference !== undefined)
        throw new Violation('convergence', `${one.id} and ${other.id} differ in ${difference.slice(0, 80)}`);
    }
  }

  #objectsOf(member: Member): ReadonlySet<string> {
    return new Set(
      this.#changesOf(member).map(
        (change) =>
          `${change.id} (kind ${change.kind}, ${nameOf(change)}) ${Buffer.from(change.content).toString('hex')}`,
      ),
    );
  }

  #grantOf(version: string): string {
    return this.#grants.get(version) ?? INITIAL;
  }

  #changesOf({ vault }: Member): readonly Change[] {
    return vault.changesMissingFrom(this.#initialPositions);
  }
}
