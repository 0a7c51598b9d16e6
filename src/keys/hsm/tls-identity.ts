/**
 * The key and certificates that authenticate an HSM to its clients, depending on the keys that it has in
 * memory.
 */
import { createPrivateKey, type KeyObject } from 'node:crypto';
import { selfSigned } from './certificates.ts';
import { certificationOf } from './cluster-key.ts';
import type { Superblock } from './files/superblock.ts';
import type { CertificateUse } from './protocol/chain.ts';
import { openFromHost } from './unlock/wraps.ts';
import type { HsmIds, UnlockedHsm } from './unlocked-hsm.ts';

/** A TLS server key with its certificates. `use` is `self` if the certificate is self-signed. */
export interface TlsIdentity {
  readonly key: KeyObject;
  /** PEM: the HSM's certificate, then the cluster's. */
  readonly chain: string;
  readonly use: CertificateUse | 'self';
}

/**
 * Returns the HSM's own key if it is unlocked. A locked HSM uses a separate key from the header of its files
 * (`facts`), which the host's secret decrypts. An HSM that has neither uses `temporaryKey`.
 */
export function tlsIdentity(
  ids: HsmIds,
  hsm: UnlockedHsm | undefined,
  facts: Superblock | undefined,
  hostSecret: KeyObject,
  temporaryKey: KeyObject,
): TlsIdentity {
  if (hsm !== undefined) {
    const { key, certificate } = hsm.identity;
    if (certificate !== '')
      return { key, chain: certificate + certificationOf(hsm.cluster).certificate, use: 'active' };
    return { key, chain: selfSigned(key, ids), use: 'self' };
  }
  const locked = facts === undefined ? undefined : openFromHost(hostSecret, facts.lockedKey);
  if (facts === undefined || locked === undefined)
    return { key: temporaryKey, chain: selfSigned(temporaryKey, ids), use: 'self' };
  const key = createPrivateKey({ key: locked, format: 'der', type: 'pkcs8' });
  locked.fill(0);
  return { key, chain: facts.lockedCertificate + facts.clusterCertificate, use: 'locked' };
}
