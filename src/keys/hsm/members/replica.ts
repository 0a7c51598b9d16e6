/**
 * Connects an HSM's replication links (peer-links.ts) to its vault, which holds its stored objects. It
 * decides which peers are members of the cluster, provides the changes to send, and validates and applies the
 * changes that arrive.
 */
import { createPublicKey, type KeyObject } from 'node:crypto';
import { selfSigned } from '../certificates.ts';
import { decodeValue, kinds } from '../files/objects.ts';
import type { Change } from '../files/vault.ts';
import { identityFingerprint, isUnder } from '../protocol/chain.ts';
import { HsmError } from '../protocol/errors.ts';
import { CHANGE_OVERHEAD } from '../protocol/peer-messages.ts';
import type { HsmIds, UnlockedHsm } from '../unlocked-hsm.ts';
import { hasHandover, spendApproval } from './approval.ts';
import type { PeerLinkHandlers, Sender } from './peer-links.ts';

/**
 * The most bytes that a joining HSM buffers, over all links. It equals the maximum size of a log
 * (keys/hsm/files/log.ts, MAX_CHAIN).
 */
const MAX_INBOX = 256 * 1024 * 1024;

export interface ReplicaHooks {
  readonly ids: HsmIds;
  readonly isJoining: () => boolean;
  readonly identity: () => KeyObject;
  readonly hsm: () => UnlockedHsm | undefined;
  /** Adopts a whole cluster from the member with the identity `sponsor`. Throws `refused`. */
  join(changes: readonly Change[], sponsor: Uint8Array): void;
  /** Called after changes were applied. They may have changed the cluster's own settings. */
  received(): void;
  /** Called when a member has sent every change that this HSM lacked. */
  caughtUp(): void;
  rolledBack(): void;
  lost(hsmId: string): void;
}

/** Connects the peer links to the vault. A joining HSM buffers changes until it has the whole cluster. */
export function createPeerLinkHandlers(hooks: ReplicaHooks): PeerLinkHandlers {
  const inbox = new JoinInbox();
  const unlocked = (): UnlockedHsm => {
    const hsm = hooks.hsm();
    if (hsm === undefined) throw new HsmError('state', 'the HSM has no keys');
    return hsm;
  };
  return {
    ...hooks.ids,
    identity() {
      const key = hooks.identity();
      return { key, certificate: hooks.hsm()?.identity.certificate || selfSigned(key, hooks.ids) };
    },
    isApproved({ hsmId, identity, certificate }) {
      const hsm = hooks.hsm();
      const approved = hsm?.vault.get('member', hsmId)?.identity;
      if (hsm === undefined || approved === undefined) return false;
      return identity.equals(approved) || hasHandover(certificate, approved, hsm);
    },
    identityAfter(changes, from) {
      // Before the join, the sender is not known to be a member, so its changes of member identities are
      // ignored.
      const own = hooks.isJoining() ? [] : changes.filter(({ origin }) => origin === from.hsmId);
      return Buffer.from(identityIn(own, from.hsmId) ?? from.identity);
    },
    isCertified(identity, chain) {
      const cluster = hooks.hsm()?.cluster;
      if (cluster === undefined) return false;
      // Either end may have missed a replacement of the cluster's key. So accept an HSM that was a member at
      // the last replacement, or one whose chain leads to this HSM's cluster key. Former cluster keys are not
      // trusted for other HSMs.
      const key = createPublicKey(cluster.key);
      return (
        cluster.succession?.members.includes(identityFingerprint(identity)) === true ||
        chain.some((_, index) => isUnder(chain.slice(0, index + 1), key))
      );
    },
    joining: () => hooks.isJoining(),
    held: () => hooks.hsm()?.vault.sequences ?? [],
    changesMissingFrom: (held) => unlocked().vault.changesMissingFrom(held),
    revision: () => hooks.hsm()?.vault.revision ?? 0,
    changesSince: (revision) => unlocked().vault.changesSince(revision),
    digest: () => unlocked().vault.digest(),
    receive(changes, from) {
      requireActivated(changes);
      if (hooks.isJoining()) {
        inbox.add(from, changes);
        return Promise.resolve();
      }
      const hsm = unlocked();
      try {
        for (const change of changes) hsm.vault.receive(change);
      } finally {
        // The other members may have no link to the sender.
        void hsm.parts.peers.broadcast();
        hooks.received();
      }
      // Do not acknowledge a deletion that is not erased on disk, or the deletion's signed receipt would list
      // this HSM as erased. Another member may have forwarded the same deletion before.
      const deletesKey = changes.some(({ kind, removed }) => kind === kinds.key.number && removed);
      if (deletesKey && hsm.vault.unerased > 0)
        throw new HsmError('full', 'the disk is too full to erase a key');
      if (changes.some(({ kind }) => kind === kinds.member.number)) spendApproval(hsm);
      return hsm.parts.flushMark();
    },
    caughtUp(held, from) {
      if (hooks.isJoining()) {
        const changes = inbox.changesFrom(from);
        inbox.drop(from);
        requireMember(changes, from);
        hooks.join(changes, from.identity);
      }
      const hsm = unlocked();
      hsm.vault.advanceSequences(held);
      spendApproval(hsm);
      hooks.caughtUp();
      return hsm.parts.flushMark();
    },
    gone: (from) => inbox.drop(from),
    rolledBack: () => hooks.rolledBack(),
    lost: (hsmId) => hooks.lost(hsmId),
  };
}

/**
 * Throws `refused` if a change would leave the cluster unactivated. Otherwise a hostile server could
 * plant a cluster of its own in a joining HSM, and the tenant would activate it as a new cluster.
 */
function requireActivated(changes: readonly Change[]): void {
  for (const { kind, removed, content } of changes)
    if (kind === kinds.cluster.number && (removed || decodeValue('cluster', content).unlockKey.length === 0))
      throw new HsmError('refused', 'only an activated cluster has members');
}

/** Returns the identity that the changes give a member, if any. */
function identityIn(changes: readonly Change[], hsmId: string): Uint8Array | undefined {
  const member = changes.findLast(({ kind, id }) => kind === kinds.member.number && id === hsmId);
  return member === undefined || member.removed ? undefined : decodeValue('member', member.content).identity;
}

/** Throws `refused` unless the sender's authenticated identity is a member of the cluster that it sent. */
function requireMember(changes: readonly Change[], { hsmId, identity }: Sender): void {
  const known = identityIn(changes, hsmId);
  if (known !== undefined && identity.equals(known)) return;
  throw new HsmError('refused', 'the sender is not a member of the cluster that it sent');
}

/**
 * Buffers the changes that a joining HSM receives on each link. Verifying the sender requires all of them.
 */
export class JoinInbox {
  readonly #byLink = new Map<object, Change[]>();
  #size = 0;

  /** Buffers changes from one link. Throws `full` if the total would exceed MAX_INBOX. */
  add(from: object, changes: readonly Change[]): void {
    const size = sizeOf(changes);
    if (this.#size + size > MAX_INBOX)
      throw new HsmError('full', 'the cluster is larger than an HSM can store');
    this.#size += size;
    const held = this.#byLink.get(from) ?? [];
    for (const change of changes) held.push(change);
    this.#byLink.set(from, held);
  }

  changesFrom(from: object): readonly Change[] {
    return this.#byLink.get(from) ?? [];
  }

  drop(from: object): void {
    this.#size -= sizeOf(this.changesFrom(from));
    this.#byLink.delete(from);
  }
}

const sizeOf = (changes: readonly Change[]): number =>
  changes.reduce((size, { content }) => size + content.length + CHANGE_OVERHEAD, 0);
