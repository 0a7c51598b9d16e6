/** The interface through which custom key stores look up HSM clusters. The CloudHSM service implements it. */
import type { AccountRegion, KeyId } from '@lockholm/base/ids';
import type { TcpAddress } from '@lockholm/base/net/address';
import type { Certification } from '@lockholm/keys/hsm/protocol/chain';
import type { HsmState } from '@lockholm/keys/hsm/protocol/values';

/** One HSM of a CloudHSM cluster. */
export interface HsmMember {
  readonly id: string;
  /** Its availability zone. */
  readonly zone: string;
  readonly address: TcpAddress;
  /** If set, the reason why the server must not connect to `address`. */
  readonly refusal?: string;
  /** Whether its CloudHSM state is ACTIVE and it currently responds. */
  readonly serves: boolean;
  /** Whether its files are altered, missing or erased. */
  readonly isDead?: boolean;
  /** The state that the HSM reports, or undefined if unknown. */
  readonly state?: HsmState | undefined;
  /**
   * The fingerprint of the cluster's signing key, which the HSM's certificate must chain to, or undefined if
   * unknown.
   */
  readonly clusterKey?: string | undefined;
  /**
   * The certificates that the HSM must currently present. If this is undefined, the certificates that were
   * saved with the key store apply.
   */
  readonly certification?: Certification | undefined;
  /** Whether the certificate of its cluster, or of the CA, has expired. */
  readonly isExpired?: boolean;
}

export interface HsmCluster {
  readonly id: string;
  /** The CloudHSM state. An active cluster is DEGRADED while none of its HSMs is serving. */
  readonly state: string;
  /** PEM of the customer's present CA; undefined before the cluster is initialized. */
  readonly trustAnchor: string | undefined;
  /**
   * SHA-256 of the first certificate, hexadecimal. Clusters that share a backup history have the same
   * fingerprint.
   */
  readonly clusterCertificateFingerprint: string | undefined;
  readonly hsms: readonly HsmMember[];
  /** The addresses of the owner's machines that run the HSMs, if any. */
  readonly tenantHosts?: readonly string[];
  /** Whether the cluster's keys are in a hardware HSM, which may be slow. */
  readonly hasDevice?: boolean;
  /**
   * The ids of HSMs that were deleted while their machine could not be reached. They still have their keys.
   */
  readonly lost: readonly string[];
}

export interface HsmClusters {
  /** Returns undefined if the cluster does not exist in this account and Region, or was deleted. */
  find(accountRegion: AccountRegion, id: string): Promise<HsmCluster | undefined>;
  /** Returns the KMS keys that the cluster's unlocked HSMs lack, except those scheduled for deletion. */
  findMissingKeys(accountRegion: AccountRegion, id: string): Promise<readonly KeyId[]>;
  /** Returns why a new key in the cluster could not be backed up and what to do, or undefined if it could. */
  whyNoNewKeys(accountRegion: AccountRegion, id: string): Promise<string | undefined>;
  /**
   * Waits until the server's backup has the HSM key with this handle, if the cluster is backed up there.
   * Rejects with KMSInternalException.
   */
  awaitBackup(accountRegion: AccountRegion, id: string, handle: string): Promise<void>;
}
