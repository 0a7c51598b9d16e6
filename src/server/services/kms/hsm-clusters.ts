/** The view of HSM clusters that custom key stores need. CloudHSM provides it. */
import type { AccountRegion } from '../../../base/ids.ts';
import type { HsmAddress } from '../../../keys/hsm/client/connection.ts';
import type { Certification } from '../../../keys/hsm/protocol/chain.ts';
import type { HsmState } from '../../../keys/hsm/protocol/values.ts';

export interface HsmMember {
  readonly id: string;
  /** Its availability zone. */
  readonly zone: string;
  readonly address: HsmAddress;
  /** Why the server must not connect to that address, if so. */
  readonly refusal?: string;
  /** Whether its CloudHSM state is ACTIVE and it currently responds. */
  readonly serves: boolean;
  /** The state that the HSM reports, or undefined if unknown. */
  readonly state?: HsmState | undefined;
  /** The fingerprint of the cluster key that its certificate must be under, or undefined if unknown. */
  readonly clusterKey?: string | undefined;
  /** The certificates that it must have now. If they are unknown, those in the row of the key store apply. */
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
  /** Whether its keys are in a device, which may be slow. */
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
   * Resolves when the keys that HSMs on other machines have now are backed up, if they send backups. Rejects
   * with KMSInternalException. The HSMs of the server's own machine are backed up with the commit of a key's
   * row.
   */
  awaitBackup(accountRegion: AccountRegion, id: string): Promise<void>;
}
