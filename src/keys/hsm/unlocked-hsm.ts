/**
 * The core of an unlocked HSM, through which request handlers read its objects and commit changes to the
 * cluster. The keys stay in memory only as long as this object is referenced.
 *
 * The *vault* holds the HSM's stored objects, such as users and keys. The cluster's HSMs are its *members*. A
 * *receipt* is a signed record of an operation.
 */
import type { KeyObject } from 'node:crypto';
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import { signWith } from './certificates.ts';
import { certificationOf } from './cluster-key.ts';
import type { AuditLog } from './files/audit-log.ts';
import type { ValueOf } from './files/objects.ts';
import type { Vault } from './files/vault.ts';
import type { UseCounts } from './keys/use-counts.ts';
import type { PeerLinks } from './members/peer-links.ts';
import { HsmError, membersDown } from './protocol/errors.ts';
import { encodeReceipt, RECEIPT_PREFIX, type Statement } from './protocol/receipts.ts';
import type { Sessions } from './users/sessions.ts';

export interface HsmIds {
  readonly clusterId: string;
  readonly hsmId: string;
}
type Common = 'version' | 'clusterId' | 'hsmId' | 'time';
/** The fields of a receipt that its operation provides. `receipt` adds the rest. */
type Stated = Statement extends infer S ? (S extends Statement ? Omit<S, Common> : never) : never;

export interface UnlockedHsmParts {
  readonly ids: HsmIds;
  readonly vault: Vault;
  readonly audit: AuditLog;
  readonly uses: UseCounts;
  readonly peers: PeerLinks;
  readonly sessions: Sessions;
  /**
   * Resolves when the host has stored a rollback mark (its record of the HSM's latest state) for all changes
   * so far.
   */
  readonly flushMark: () => Promise<void>;
}

/** Gives operations access to the vault, replicates their changes and signs their receipts. */
export class UnlockedHsm {
  readonly parts: UnlockedHsmParts;
  readonly vault: Vault;
  readonly audit: AuditLog;
  readonly uses: UseCounts;

  constructor(parts: UnlockedHsmParts) {
    this.parts = parts;
    this.vault = parts.vault;
    this.audit = parts.audit;
    this.uses = parts.uses;
  }

  get cluster(): ValueOf<'cluster'> {
    return required(this.vault.get('cluster', 'cluster'), 'cluster');
  }

  get identity(): { readonly key: KeyObject; readonly certificate: string } {
    return required(this.vault.get('identity', 'identity'), 'identity');
  }

  get members(): readonly string[] {
    return [...this.vault.entries('member')].map(([id]) => id);
  }

  /** Whether another member has made changes that this HSM does not have yet. */
  isBehind(others: readonly { readonly hsmId: string; readonly changes: number }[]): boolean {
    return others.some(
      ({ hsmId, changes }) => this.members.includes(hsmId) && this.vault.sequence(hsmId) < changes,
    );
  }

  /** Throws `members-down` unless every member of the cluster is connected and up to date. */
  requireAllMembers(): void {
    const unreachableMembers = this.#others().filter((id) => !this.parts.peers.isLive(id));
    if (unreachableMembers.length > 0) throw membersDown(unreachableMembers);
  }

  /**
   * Makes changes, and resolves when all connected members have stored them. Returns the members that have
   * not.
   */
  async commit(make: () => void): Promise<readonly string[]> {
    try {
      make();
    } catch (error) {
      // Changes that were made before the error are valid, so the other members need them.
      void this.parts.peers.broadcast();
      throw error;
    }
    const [reached] = await Promise.all([this.parts.peers.broadcast(), this.parts.flushMark()]);
    return this.#others().filter((id) => !reached.has(id));
  }

  /**
   * Runs a change while no other exclusive change runs on any member. Without this, two members could each
   * delete an administrator, and together leave too few for the quorum.
   *
   * A member first sets its own flag, and then asks all others for theirs. Of two members that do so at once,
   * at least one sees the other's flag and gives up. A member clears its flag only after it has sent its
   * change, and links keep their order, so `change` sees every earlier exclusive change. A crash leaves no
   * lock behind. Rejects with `members-down`, `busy`.
   */
  async exclusively(change: () => Promise<unknown>): Promise<void> {
    const { peers } = this.parts;
    const busy = () =>
      new HsmError('busy', 'another client is changing the administrators or the quorum: try again');
    this.requireAllMembers();
    if (peers.isExclusive) throw busy();
    peers.isExclusive = true;
    try {
      if (await peers.isAnotherExclusive()) throw busy();
      this.requireAllMembers();
      await change();
    } finally {
      peers.isExclusive = false;
    }
  }

  /** Returns the members that have stored a change, which are all except `missed`, with this HSM first. */
  reached(missed: readonly string[]): readonly string[] {
    return [this.parts.ids.hsmId, ...this.#others()].filter((id) => !missed.includes(id));
  }

  /** Returns a signed, encoded receipt for an operation (protocol/receipts.ts). */
  receipt(stated: Stated): Buffer {
    const statement = canonicalJson({ version: 1, ...this.parts.ids, time: Date.now(), ...stated });
    const { key, certificate } = this.identity;
    const signature = signWith(key)(Buffer.from(RECEIPT_PREFIX + statement));
    return encodeReceipt({
      statement,
      certificate,
      clusterCertificate: certificationOf(this.cluster).certificate,
      signature,
    });
  }

  #others(): readonly string[] {
    return this.members.filter((id) => id !== this.parts.ids.hsmId);
  }
}

function required<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new HsmError('internal', `the store has no ${what}`);
  return value;
}
