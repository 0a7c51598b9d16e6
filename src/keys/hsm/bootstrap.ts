/**
 * Sets up an HSM's encrypted store: for the first HSM of a cluster, for an HSM that joins a cluster, or from
 * a backup. This file also rewrites the store when the cluster is initialized or activated, or when its
 * credentials change.
 *
 * The *store* is the set of files with an HSM's users and keys, and the *vault* holds their content in
 * memory. A `draft` changes only the vault, until `rewrite` saves everything under a new *storage key*. That
 * key is wrapped for the tenant's *unlock code*, and sometimes for the *host secret*, a key that is derived
 * from the server's seal. The *superblock* is the store's unencrypted header.
 */

import { createHash, type KeyObject } from 'node:crypto';
import { parseX509 } from '@lockholm/base/crypto/untrusted';
import {
  type CertificateSubject,
  checkClusterCertificate,
  newKey,
  signingRequest,
  spkiOfKey,
} from './certificates.ts';
import { certificationOf, certify, isCurrent, keyCertificates, newClusterKey } from './cluster-key.ts';
import { withOwnPassword } from './files/administrators.ts';
import { FIRST_LOCAL_KIND, kinds, type ValueOf } from './files/objects.ts';
import type { StoreMetadata } from './files/store.ts';
import type { Wrap } from './files/superblock.ts';
import type { Change, Vault } from './files/vault.ts';
import { signHandover } from './members/approval.ts';
import { newUnlockCode } from './operations/cluster.ts';
import { HsmError } from './protocol/errors.ts';
import { modes } from './protocol/values.ts';
import { sealToHost, wrapToHost, wrapToUnlockKey } from './unlock/wraps.ts';
import type { HsmIds, UnlockedHsm } from './unlocked-hsm.ts';
import { newUser } from './users/users.ts';

type NewCluster = ValueOf<'cluster'>;
/** The key and certificate that authenticate an HSM while it is locked. */
type Locked = Pick<StoreMetadata, 'lockedKey' | 'lockedCertificate'>;

/**
 * Returns a function that wraps a key for each credential that may open it: the valid unlock codes, and the
 * host secret if the cluster uses automatic unlock or is not yet activated.
 */
export const wrapsFor =
  ({ unlockKey, formerUnlockKey, mode }: NewCluster, hostSecret: KeyObject) =>
  (key: KeyObject): readonly Wrap[] => {
    const unlockKeys = [unlockKey, formerUnlockKey].filter(({ length }) => length > 0);
    const wraps = unlockKeys.map((each) => wrapToUnlockKey(each, key));
    const byHost = unlockKey.length === 0 || modes[mode] === 'automatic';
    return byHost ? [...wraps, wrapToHost(hostSecret, key)] : wraps;
  };

/** Returns a hash that changes whenever the credentials for the storage key change. */
function opensWith({ mode, unlockKey, formerUnlockKey }: NewCluster): Buffer {
  const facts = [mode, ...[unlockKey, formerUnlockKey].map((key) => Buffer.from(key).toString('hex'))];
  return createHash('sha256').update(facts.join('/')).digest();
}

/** Returns the metadata that the superblock stores for this cluster. */
const storeMetadataFor = (
  ids: HsmIds,
  cluster: NewCluster,
  locked: Locked,
): Omit<StoreMetadata, 'wraps'> => ({
  ...ids,
  ...locked,
  opensWith: opensWith(cluster),
  mode: cluster.mode,
  tamperAnswer: cluster.tamperAnswer,
  zeroized: false,
  clusterCertificate: certificationOf(cluster).certificate,
  trustAnchor: certificationOf(cluster).trustAnchor,
});

/**
 * Rewrites the store if the cluster's credentials, key or certificate have changed. A new response to
 * tampering (`tamperAnswer`) only updates the superblock. Returns whether the HSM has new certificates.
 */
export function rewriteForNewCredentials(hsm: UnlockedHsm, hostSecret: KeyObject): boolean {
  const {
    cluster,
    vault,
    parts: { ids },
  } = hsm;
  const { facts } = vault.store;
  if (facts === undefined) return false;
  if (!isCurrent(facts.lockedCertificate, cluster)) {
    recertify(hsm, hostSecret);
    return true;
  }
  const wanted = storeMetadataFor(ids, cluster, facts);
  if (!opensWith(cluster).equals(facts.opensWith)) vault.rewrite(wanted, wrapsFor(cluster, hostSecret));
  else if (facts.tamperAnswer !== cluster.tamperAnswer) vault.store.update(wanted);
  return false;
}

/**
 * Issues this HSM's certificates after a renewal, or under a new cluster key. The rewrite destroys a former
 * key.
 */
function recertify({ cluster, vault, identity, parts: { ids } }: UnlockedHsm, hostSecret: KeyObject): void {
  draftIdentity(vault, ids, cluster, identity.key);
  try {
    const facts = storeMetadataFor(ids, cluster, createLockedIdentity(ids, cluster, hostSecret));
    vault.rewrite(facts, wrapsFor(cluster, hostSecret));
  } catch (error) {
    vault.draft('identity', 'identity', identity);
    throw error;
  }
}

/**
 * Creates the key and certificate that authenticate a locked HSM. The key is encrypted under the host secret.
 */
function createLockedIdentity(ids: HsmIds, cluster: NewCluster, hostSecret: KeyObject): Locked {
  const key = newKey();
  return {
    lockedKey: sealToHost(hostSecret, key.export({ type: 'pkcs8', format: 'der' })),
    lockedCertificate: certify(key, ids, 'locked', cluster),
  };
}

const identityFor = (ids: CertificateSubject, cluster: NewCluster, key: KeyObject) => ({
  key,
  certificate: certify(key, ids, 'active', cluster),
});

/** Creates the store of the first HSM of a new cluster. */
export function createCluster(vault: Vault, ids: HsmIds, mode: number, hostSecret: KeyObject): void {
  const key = newKey();
  const cluster: NewCluster = {
    key,
    csr: signingRequest(key, ids.clusterId),
    certificate: '',
    trustAnchor: '',
    unlockKey: Buffer.alloc(0),
    formerUnlockKey: Buffer.alloc(0),
    mode,
    tamperAnswer: 0,
  };
  vault.draft('cluster', 'cluster', cluster);
  vault.draft('identity', 'identity', { key: newKey(), certificate: '' });
  const locked = { lockedKey: Buffer.alloc(0), lockedCertificate: '' };
  vault.rewrite(storeMetadataFor(ids, cluster, locked), wrapsFor(cluster, hostSecret));
}

/**
 * Stores the certificate that the tenant's CA issued for the cluster. Throws `refused` unless it matches the
 * cluster's key and the trust anchor.
 */
export function initialize(
  hsm: UnlockedHsm,
  certificate: string,
  trustAnchor: string,
  hostSecret: KeyObject,
): void {
  const { ids, vault } = hsm.parts;
  checkClusterCertificate(hsm.cluster.key, certificate, trustAnchor);
  hsm.audit.write('INITIALIZE');
  const before = hsm.cluster;
  const { key, certificate: none } = hsm.identity;
  const cluster = { ...before, csr: '', certificate, trustAnchor };
  vault.draft('cluster', 'cluster', cluster);
  vault.draft('identity', 'identity', identityFor(ids, cluster, key));
  try {
    const facts = storeMetadataFor(ids, cluster, createLockedIdentity(ids, cluster, hostSecret));
    vault.rewrite(facts, wrapsFor(cluster, hostSecret));
  } catch (error) {
    vault.draft('cluster', 'cluster', before);
    vault.draft('identity', 'identity', { key, certificate: none });
    throw error;
  }
}

/**
 * Creates the first administrator and returns the new unlock code. This also replaces the HSM's secrets and
 * the cluster's key, because the host secret could decrypt them until now.
 */
export async function activate(
  hsm: UnlockedHsm,
  user: string,
  password: string,
  hostSecret: KeyObject,
): Promise<string> {
  const { ids, vault } = hsm.parts;
  const admin = withOwnPassword(await newUser('admin', password));
  // The HSM may have been erased or halted while the password was hashed.
  vault.store.requireOpen();
  // If the disk were full, the HSM would be activated, but its unlock code would be lost.
  vault.store.requireSpace();
  // Two clients may activate the cluster at the same time.
  if (hsm.cluster.unlockKey.length > 0) throw new HsmError('state', 'the cluster is activated');
  const { code, unlockKey } = newUnlockCode();
  hsm.audit.write('ACTIVATE', { user });
  const { cluster: before, identity } = hsm;
  const cluster = { ...before, ...newClusterKey(before, []), unlockKey };
  vault.draft('cluster', 'cluster', cluster);
  vault.draft('user', user, admin);
  draftIdentity(vault, ids, cluster, newKey());
  addSelfAsMember(hsm, user);
  try {
    const facts = storeMetadataFor(ids, cluster, createLockedIdentity(ids, cluster, hostSecret));
    vault.rewrite(facts, wrapsFor(cluster, hostSecret));
  } catch (error) {
    vault.draft('cluster', 'cluster', before);
    vault.draft('identity', 'identity', identity);
    vault.draftRemoval('user', user);
    vault.draftRemoval('member', ids.hsmId);
    throw error;
  }
  return code;
}

/**
 * Creates the store of a joining HSM from the objects that an existing member, `sponsor`, has sent. Throws
 * `refused` unless that cluster approved this HSM.
 *
 * `approvedKey` MUST NOT be written to the store, because the sponsor chose the credentials that open the
 * store (members/approval.ts).
 */
export function joinCluster(
  vault: Vault,
  ids: HsmIds,
  changes: readonly Change[],
  sponsor: Uint8Array,
  approvedKey: KeyObject,
  hostSecret: KeyObject,
): void {
  draftShared(vault, changes);
  const cluster = vault.get('cluster', 'cluster');
  const approved = vault.get('member', ids.hsmId)?.identity;
  const whole = cluster !== undefined && parseX509(keyCertificates(cluster))?.checkPrivateKey(cluster.key);
  if (
    !whole ||
    modes[cluster.mode] === undefined ||
    approved === undefined ||
    !spkiOfKey(approvedKey).equals(approved)
  )
    throw new HsmError('refused', 'the cluster that was received has not approved this HSM');
  const key = newKey();
  const handover = signHandover(approvedKey, cluster.key, sponsor, key);
  draftIdentity(vault, { ...ids, handover }, cluster, key);
  vault.rewrite(
    storeMetadataFor(ids, cluster, createLockedIdentity(ids, cluster, hostSecret)),
    wrapsFor(cluster, hostSecret),
  );
}

/**
 * Creates the store from the objects of a backup, with this HSM as the only member. Calls `load` once the
 * objects are in the vault. Throws `refused` unless the backup contains an activated cluster.
 *
 * The server chooses the backup and can forge one, which calls for two precautions. The HSM gets a new
 * identity key, because another cluster may have approved its current key. And a cluster that is not
 * activated is refused, because a tenant would activate it as a new cluster, with the forger's users in it.
 */
export function restoreFromBackup(
  vault: Vault,
  ids: HsmIds,
  changes: readonly Change[],
  hostSecret: KeyObject,
  load: () => UnlockedHsm,
): void {
  draftShared(
    vault,
    changes.filter(({ kind }) => kind !== kinds.member.number),
  );
  const cluster = vault.get('cluster', 'cluster');
  if (cluster === undefined || modes[cluster.mode] === undefined || cluster.unlockKey.length === 0)
    throw new HsmError('refused', 'the backup does not contain a cluster that is activated');
  draftIdentity(vault, ids, cluster, newKey());
  addSelfAsMember(load(), 'restore');
  vault.rewrite(
    storeMetadataFor(ids, cluster, createLockedIdentity(ids, cluster, hostSecret)),
    wrapsFor(cluster, hostSecret),
  );
}

/** Records the identity that signs the audit log from here on. */
export function recordIdentity({ identity, audit }: UnlockedHsm): void {
  audit.write('IDENTITY', { details: { identity: spkiOfKey(identity.key).toString('base64') } });
}

/**
 * Adds received objects to the vault in memory. Refuses objects that are never replicated, such as this HSM's
 * identity: neither a peer nor a backup may supply those.
 */
function draftShared(vault: Vault, changes: readonly Change[]): void {
  for (const change of changes) {
    if (change.kind >= FIRST_LOCAL_KIND) throw new HsmError('refused', 'a change has an unknown kind');
    vault.draftReceived(change);
  }
}

function draftIdentity(vault: Vault, ids: CertificateSubject, cluster: NewCluster, key: KeyObject): void {
  vault.draft('identity', 'identity', identityFor(ids, cluster, key));
}

/** Adds this HSM to the cluster's member list, as approved by `by`. */
function addSelfAsMember(hsm: UnlockedHsm, by: string): void {
  const { ids, vault } = hsm.parts;
  vault.draft('member', ids.hsmId, {
    identity: spkiOfKey(hsm.identity.key),
    approvedBy: by,
    approved: Date.now(),
    receipt: Buffer.alloc(0),
  });
}
