/** The interface through which custom key stores look up HSM clusters. The CloudHSM service implements it. */
import type { AccountRegion } from '@lockholm/base/ids';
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
  /**
   * Waits until the current keys of HSMs on other machines are backed up, if those machines send backups.
   * Returns that backup. Rejects with KMSInternalException. HSMs on the server's own machine are backed up
   * together with the database commit that creates the KMS key.
   */
  awaitBackup(accountRegion: AccountRegion, id: string): Promise<{ readonly backupId: string } | undefined>;
}
