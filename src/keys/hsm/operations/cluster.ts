/**
 * The handlers for the administration of an HSM cluster: its members (HSMs), unlock code, key, certificate
 * and settings.
 *
 * The *cluster object* is the replicated record with the cluster's key and settings. Each HSM keeps it in its
 * *store*, a set of encrypted files that the unlock code opens.
 */
import { isDeepStrictEqual } from 'node:util';
import { randomBytes } from '@lockholm/base/crypto/random';
import { parsePublicKey } from '@lockholm/base/crypto/untrusted';
import { checkRenewal, keyFingerprint } from '../certificates.ts';
import { newClusterKey } from '../cluster-key.ts';
import type { ValueOf } from '../files/objects.ts';
import { certificateFingerprint, identityFingerprint, parseCertificate } from '../protocol/chain.ts';
import { HsmError, unconfirmed } from '../protocol/errors.ts';
import { MAX_PIN, modes, tamperAnswers } from '../protocol/values.ts';
import { CODE_SIZE, formatCode } from '../unlock/code.ts';
import { publicUnlockKey, unlockKeyOf } from '../unlock/wraps.ts';
import type { UnlockedHsm } from '../unlocked-hsm.ts';
import { type Hsm, type Operations, valueAt } from './operation.ts';

type Names =
  | 'listMembers'
  | 'approveMember'
  | 'replaceUnlockCode'
  | 'confirmUnlockCode'
  | 'replaceClusterKey'
  | 'renewCertificate'
  | 'setMode'
  | 'setTamperAnswer'
  | 'setDevicePin'
  | 'zeroize'
  | 'readAudit';

type Cluster = ValueOf<'cluster'>;

export interface ClusterHooks {
  /** Rewrites the store if its credentials have changed. */
  clusterChanged(): void;
  /** Erases this HSM. */
  zeroize(why: string): void;
}

/** Returns the handlers for membership, unlock codes, cluster settings, zeroization and the audit log. */
export function clusterOperations({ hsm, device }: Hsm, hooks: ClusterHooks): Operations<Names> {
  const { vault, audit } = hsm;
  const { hsmId } = hsm.parts.ids;

  /**
   * Changes the cluster object, then the store. After an interruption between the two, the next start
   * rewrites the store. Callers MUST check that all members are connected: the object is replaced whole, so
   * an outdated copy would bring back a former key, unlock code or mode.
   *
   * A concurrent change on another member can do the same, and a single administrator can provoke such a
   * change. A member sends its own changes before it acknowledges this one, so the winner is known after the
   * commit. Rejects with `busy` if this change has lost.
   */
  const change = async (changed: Partial<Cluster>): Promise<readonly string[]> => {
    const before = hsm.cluster;
    let stored = before;
    const missed = await hsm.commit(() => {
      vault.put('cluster', 'cluster', { ...before, ...changed });
      stored = hsm.cluster;
      try {
        hooks.clusterChanged();
      } catch (error) {
        // If the store cannot be rewritten, restore the cluster object.
        vault.put('cluster', 'cluster', before);
        throw error;
      }
    });
    const names = Object.keys(changed) as (keyof Cluster)[];
    if (!names.every((name) => isDeepStrictEqual(hsm.cluster[name], stored[name])))
      throw new HsmError('busy', 'another member changed the cluster at the same time');
    return missed;
  };

  return {
    listMembers: () => ({
      members: [...vault.entries('member')].map(([id, member]) => ({
        hsmId: id,
        identity: member.identity,
        approvedBy: member.approvedBy,
        approved: member.approved,
        online: id === hsmId || hsm.parts.peers.isLive(id),
        position: vault.sequence(id),
      })),
    }),

    async approveMember({ hsmId: joining, identity }, { user }) {
      await approve(hsm, joining, identity, user);
      return {};
    },

    async replaceUnlockCode(_, { user }) {
      hsm.requireAllMembers();
      audit.write('REPLACE_UNLOCK_CODE', { user });
      const { code, unlockKey } = newUnlockCode();
      // If an earlier replacement is still unconfirmed, keep the last confirmed code valid instead of the
      // unconfirmed code.
      const former = hsm.cluster.formerUnlockKey;
      await change({ unlockKey, formerUnlockKey: former.length > 0 ? former : hsm.cluster.unlockKey });
      return { unlockCode: code };
    },

    async confirmUnlockCode({ unlockKey }, { user }) {
      hsm.requireAllMembers();
      if (!Buffer.from(unlockKey).equals(hsm.cluster.unlockKey))
        throw new HsmError('wrong-credential', 'the unlock code is not the new one of the cluster');
      audit.write('CONFIRM_UNLOCK_CODE', { user });
      const missed = await change({ unlockKey: hsm.cluster.unlockKey, formerUnlockKey: Buffer.alloc(0) });
      // A member that missed the change still accepts the former code, and may have a change that restores it
      // everywhere.
      if (missed.length > 0) throw unconfirmed(missed);
      return {};
    },

    async replaceClusterKey(_, { user }) {
      hsm.requireAllMembers();
      // Record identities instead of ids, because the server can give a removed member's id to another HSM.
      const members = [...vault.entries('member')].map(([, { identity }]) => identityFingerprint(identity));
      const replaced = newClusterKey(hsm.cluster, members);
      const clusterKey = keyFingerprint(replaced.key);
      audit.write('REPLACE_CLUSTER_KEY', { user, details: { clusterKey } });
      return { clusterKey, notReached: await change(replaced) };
    },

    async renewCertificate(given, { user }) {
      hsm.requireAllMembers();
      const renewal = checkRenewal(hsm.cluster.certificate, given);
      const details = {
        certificate: certificateFingerprint(parseCertificate(renewal.certificate)),
        trustAnchor: certificateFingerprint(parseCertificate(renewal.trustAnchor)),
      };
      audit.write('RENEW_CERTIFICATE', { user, details });
      const { succession = { certificates: '', members: [] } } = hsm.cluster;
      return { notReached: await change({ succession, renewal }) };
    },

    async setMode({ mode }, { user }) {
      hsm.requireAllMembers();
      audit.write('SET_MODE', { user, details: { mode: valueAt(modes, mode, 'mode') } });
      await change({ mode });
      return {};
    },

    async setTamperAnswer({ answer }, { user }) {
      hsm.requireAllMembers();
      audit.write('SET_TAMPER_ANSWER', {
        user,
        details: { answer: valueAt(tamperAnswers, answer, 'answer') },
      });
      await change({ tamperAnswer: answer });
      return {};
    },

    async setDevicePin({ pin }, { user }) {
      if (pin === '' || pin.length > MAX_PIN) throw new HsmError('refused', 'a PIN has 1 to 256 characters');
      await device.login(pin, user);
      return { device: device.name ?? '' };
    },

    zeroize({ hsmId: named }, { user }) {
      if (named !== hsmId) throw new HsmError('refused', `this is ${hsmId}`);
      // Erase before the reply, which is the client's evidence. Connections close only after it is sent.
      hooks.zeroize(`by ${user}`);
      return {};
    },

    readAudit: ({ first, limit }) => ({ lines: audit.read(first, limit) }),
  };
}

/** Records and signs the approval. `by` is empty if the host approved. */
async function approve(hsm: UnlockedHsm, joining: string, identity: Uint8Array, by: string): Promise<void> {
  requireIdentity(identity);
  const fingerprint = identityFingerprint(identity);
  const facts = { user: by, details: { member: joining, identity: fingerprint } };
  const entry = hsm.audit.write('APPROVE_MEMBER', facts);
  const approval = {
    type: 'approval',
    user: by,
    audit: entry,
    member: joining,
    identity: fingerprint,
  } as const;
  const member = {
    identity: Buffer.from(identity),
    approvedBy: by,
    approved: Date.now(),
    receipt: hsm.receipt(approval),
  };
  await hsm.commit(() => hsm.vault.put('member', joining, member));
}

/**
 * Approves a joining HSM at the host's request. Throws `not-allowed` if the cluster uses manual unlock,
 * where only an administrator may approve.
 */
export async function approveByHost(hsm: UnlockedHsm, joining: string, identity: Uint8Array): Promise<void> {
  if (modes[hsm.cluster.mode] !== 'automatic')
    throw new HsmError('not-allowed', 'in manual unlock mode an administrator approves members');
  await approve(hsm, joining, identity, '');
}

/** Removes a member, unless it is already gone. Throws `refused` for this HSM itself. */
export async function removeMember(hsm: UnlockedHsm, gone: string): Promise<void> {
  if (gone === hsm.parts.ids.hsmId) throw new HsmError('refused', 'an HSM cannot remove itself');
  if (!hsm.members.includes(gone)) return;
  hsm.audit.write('REMOVE_MEMBER', { details: { member: gone } });
  await hsm.commit(() => hsm.vault.remove('member', gone));
}

/** Generates an unlock code. Returns its printed form, and the public key that the cluster stores. */
export function newUnlockCode(): { readonly code: string; readonly unlockKey: Buffer } {
  const raw = randomBytes(CODE_SIZE);
  const made = { code: formatCode(raw), unlockKey: publicUnlockKey(unlockKeyOf(raw)) };
  raw.fill(0);
  return made;
}

function requireIdentity(identity: Uint8Array): void {
  if (parsePublicKey(identity)?.asymmetricKeyDetails?.namedCurve === 'prime256v1') return;
  throw new HsmError('refused', "an HSM's identity is a P-256 public key (SPKI, DER)");
}
