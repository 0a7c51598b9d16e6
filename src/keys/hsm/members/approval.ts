/**
 * An approval admits one identity to one cluster, once (docs/internals/formats/hsm-protocol.md, "Joining").
 *
 * The server chooses the peers of a joining HSM, so it can lead an approved HSM into a cluster of its own. If
 * the HSM stored the approved key there, that cluster's unlock code would reveal it, and with it the way into
 * the cluster that approved it. So the approved key is never stored. At the join, the HSM creates a new key,
 * signs a *handover* to it with the approved one, and forgets the approved one. The handover names the key of
 * the cluster that was joined, and the *sponsor*: the member that sent the cluster. So no other cluster
 * accepts it. The key alone would not do, because a copy that is restored from a backup has the same one.
 *
 * The HSM then replaces the identity in its member object, which spends the approval. A crash can come
 * between the two steps, and a member can miss the second. So the handover is stored in the new key's
 * certificate, and admits the HSM wherever its member object still has the approved identity.
 */
import { createPublicKey, type KeyObject, verify, type X509Certificate } from 'node:crypto';
import { signWith, spkiOfKey } from '../certificates.ts';
import { spkiOf } from '../protocol/chain.ts';
import type { UnlockedHsm } from '../unlocked-hsm.ts';

const PREFIX = Buffer.from('lockholm-hsm-handover-v1\0');

/** A key in DER states its own length, so the concatenation is unambiguous. */
const statement = (clusterKey: KeyObject, sponsor: Uint8Array, identity: Uint8Array): Buffer =>
  Buffer.concat([PREFIX, spkiOfKey(clusterKey), sponsor, identity]);

/** Returns the URI for the certificate of `next`, by which `approved` hands its place in the cluster over. */
export function signHandover(
  approved: KeyObject,
  clusterKey: KeyObject,
  sponsor: Uint8Array,
  next: KeyObject,
): string {
  const signature = signWith(approved)(statement(clusterKey, sponsor, spkiOfKey(next)));
  return `urn:lockholm:handover:${signature.toString('hex')}`;
}

/** Whether `approved` (SPKI, DER) has handed its place in this cluster over to the certificate's key. */
export function hasHandover(
  certificate: X509Certificate,
  approved: Uint8Array,
  { cluster, vault }: UnlockedHsm,
): boolean {
  const [, signature] =
    /^URI:urn:lockholm:handover:([0-9a-f]+)$/.exec(certificate.subjectAltName ?? '') ?? [];
  if (signature === undefined) return false;
  const key = createPublicKey({ key: Buffer.from(approved), format: 'der', type: 'spki' });
  const [next, signed] = [spkiOf(certificate), Buffer.from(signature, 'hex')];
  return [...vault.entries('member')].some(([, sponsor]) =>
    verify('sha256', statement(cluster.key, sponsor.identity, next), key, signed),
  );
}

/**
 * Puts this HSM's own identity into its member object, if that has another. That can be necessary again,
 * because two members can record the same approval, and the later record can win. Throws `full`.
 */
export function spendApproval({ vault, identity, parts }: UnlockedHsm): void {
  const member = vault.get('member', vault.hsmId);
  const own = spkiOfKey(identity.key);
  if (member === undefined || own.equals(member.identity)) return;
  vault.put('member', vault.hsmId, { ...member, identity: own });
  void parts.peers.broadcast();
}
