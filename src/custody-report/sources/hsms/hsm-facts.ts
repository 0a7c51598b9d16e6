/**
 * The interface through which the custody report queries HSM clusters and custom key stores. clusters.ts
 * implements it.
 *
 * A "family" is a cluster together with all clusters that descend from it through backups, which share its
 * keys. In `manual` mode, HSMs must be unlocked with the unlock code. In `automatic` mode, their machine's
 * seal unlocks them automatically. A "device" is a PKCS#11 token that holds the keys instead of the HSMs' own
 * files.
 */
import type { AccountId, AccountRegion } from '@lockholm/base/ids';
import type { MachineProvider } from '@lockholm/cloudhsm';
import type { Names } from '@lockholm/custody-rules/names';

/** One HSM of a cluster. */
export interface HsmMember {
  readonly id: string;
  /** The name of the HSM's machine. If it is unknown, the operator's machine is assumed. */
  readonly host: string | undefined;
  /** The user of the operating system. Undefined if it is the server's own user, or unknown. */
  readonly user: string | undefined;
  /** Whether the HSM is running and unlocked, and so has its keys in memory. */
  readonly isUnlocked: boolean;
  /**
   * Set if the HSM left the cluster in automatic unlock mode, so that its host's seal decrypts it regardless
   * of the current mode.
   */
  readonly sealOpens?: boolean;
  /**
   * Set if the HSM's owner has marked it as lost, so that it will never send an erasure receipt (a
   * confirmation that it has erased its keys).
   */
  readonly wasMarkedLost?: boolean;
}

export interface HsmBackup {
  readonly id: string;
  /** When the backup will be destroyed, in milliseconds since the epoch. Undefined if it does not expire. */
  readonly until: number | undefined;
  /** The machine that stores the backup. If it is unknown, the operator's machine is assumed. */
  readonly host: string | undefined;
  /**
   * Whether the backup was created in automatic unlock mode. If so, the host's seal decrypts it even after a
   * mode change.
   */
  readonly sealOpens: boolean;
  /**
   * Set if the backup is an image (a copy of an HSM's files) that was made on another machine. `sealOpens`
   * then refers to that machine's seal. `host` is undefined if it is unknown.
   */
  readonly madeOn?: { readonly host: string | undefined; readonly hasRecoveryKey: boolean };
}

/** A machine on which the unlock code and the administrator's password were saved. */
export interface SavedSecrets {
  /** The machine's name. If it is unknown, the operator's machine is assumed. */
  readonly host: string | undefined;
  /** Milliseconds since the epoch. `to` is undefined while the files are there. */
  readonly from: number;
  readonly to: number | undefined;
  /** The command that records their removal. Undefined if all clusters of the family are deleted. */
  readonly removal: string | undefined;
}

/** Another account that is linked to the cluster by a shared backup, in either direction. */
export interface HsmSharing {
  /** An account id, or `*` for any account. */
  readonly account: string;
  readonly backupId: string;
  /**
   * The account's relation to the backup:
   *
   * - `may restore`: the backup is shared with it now.
   * - `restored`: it restored a backup with the material. Withdrawing the share does not end this.
   * - `restored earlier`: it restored a backup without the material.
   * - `source`: it shared the backup that this cluster came from, and had the material.
   * - `founder`: it shared that backup, but had only earlier keys.
   */
  readonly role: 'may restore' | 'restored' | 'restored earlier' | 'source' | 'founder';
}

/** A machine that an account added as its own. The server cannot verify that. */
export interface ClaimedMachine {
  readonly host: string;
  readonly account: AccountId;
  /** The caller's ARN, and the time in milliseconds since the epoch. */
  readonly by: string;
  readonly time: number;
  /** The machine's hosting provider, as the account declared it. Absent if it is not declared. */
  readonly provider?: MachineProvider | undefined;
  /** The providers that the account declared earlier, or for other addresses of the machine. */
  readonly formerProviders?: readonly MachineProvider[];
}

/**
 * A backup that bypasses the quorum: it predates the quorum, or is encrypted under an unlock code that an
 * administrator may know.
 */
export interface EarlierBackup {
  readonly id: string;
  readonly region: string;
  /**
   * When the backup will be erased, or was erased, in milliseconds since the epoch. Undefined if it does not
   * expire.
   */
  readonly until: number | undefined;
  /** Whether its deletion has been requested. */
  readonly isDeleted: boolean;
  /** Whether it is deleted, but a machine that cannot be reached still has its file. */
  readonly isLeftOnMachine: boolean;
}

/** A reason why one person may still obtain a cluster's keys without the approval of a quorum. */
export interface QuorumGap {
  readonly kind:
    | 'no quorum'
    | 'automatic'
    | 'given password'
    | 'unlock code'
    | 'declared holder'
    | 'device'
    | 'shared'
    | 'lost HSM'
    | 'unknown exports'
    | 'no HSMs';
  readonly cluster: string;
  readonly region: string;
}

/**
 * The quorum of administrators in a family of clusters. The report counts it as protection only if `gaps`,
 * `backups` and `serverBackups` are all empty.
 */
export interface FamilyQuorum {
  /** The smallest quorum among the clusters, or 1 if no cluster has a quorum. */
  readonly size: number;
  readonly gaps: readonly QuorumGap[];
  readonly backups: readonly EarlierBackup[];
  /** The IDs of the server backups that contain an `EarlierBackup`, or an equally old image of the HSMs. */
  readonly serverBackups: readonly string[];
  /**
   * `lastKept` is the last time at which an `EarlierBackup` exists, and `lastCopied` the last time at which a
   * server backup can copy one, in milliseconds since the epoch. Both assume that the gaps are closed now,
   * and that backups which do not expire are deleted now.
   */
  readonly lastKept: number;
  readonly lastCopied: number;
}

export interface HsmCluster {
  readonly id: string;
  /** In `automatic` mode, the HSMs' storage key is also encrypted under their machine's seal. */
  readonly mode: 'manual' | 'automatic';
  /** Whether the HSMs are configured as remote, but their host was reached at a local address. */
  readonly isRemoteAtLocalAddress?: boolean;
  /**
   * The device that holds the material. `host` is the machine of the HSMs, or undefined if that is unknown.
   */
  readonly device?: { readonly name: string; readonly host: string | undefined; readonly isErased: boolean };
  /** Set for a simulated cluster on `OWN_MACHINE`, where only the tenant is root. */
  readonly isOnOwnMachine?: boolean;
  /**
   * Whether the HSMs still authenticate with the cluster key that their host could read before activation.
   */
  readonly hasFirstKey?: boolean;
  /**
   * The machines that accounts added as their own, for all clusters of the family, because they share their
   * history.
   */
  readonly claimed?: readonly ClaimedMachine[];
  readonly sharing?: readonly HsmSharing[];
  readonly savedSecrets?: readonly SavedSecrets[];
  /** Set if the secrets were saved in the recovery folder: the earliest time at which that was possible. */
  readonly inRecoveryFolderSince?: number;
  /**
   * Set if no HSM, backup or device of the cluster has the material any more. Only past exposure counts then.
   */
  readonly hasNoCopy?: true;
  /** The HSMs that have not been deleted. */
  readonly members: readonly HsmMember[];
  /** The existing backups that contain the material. */
  readonly backups: readonly HsmBackup[];
  /**
   * The period in which the material was in an HSM's memory or accessible with the seal, in milliseconds
   * since the epoch. It is an upper bound, because not every lock is recorded. `to` is undefined while the
   * period lasts. `machines` has one list of names for every machine that the material was ever on.
   */
  readonly open:
    | {
        readonly machines: readonly (readonly string[])[];
        readonly from: number;
        readonly to: number | undefined;
      }
    | undefined;
  /**
   * The files of HSMs and HSM backups that had the material, apart from those in backups of the server.
   * `clusters` are the ids of their clusters. `to` is when the last file was erased, in milliseconds since
   * the epoch, and is undefined while one may exist. `wasAutoUnlock` is set if a seal could decrypt any of
   * them.
   */
  readonly files?: {
    readonly clusters: readonly string[];
    readonly to: number | undefined;
    readonly wasAutoUnlock: boolean;
  };
  /** Whether a user can export the key by wrapping it. */
  readonly extractable: boolean;
  /**
   * The quorum of administrators. It is set only for keys that never left the HSMs, and is the same for all
   * clusters of a family.
   */
  readonly quorum?: FamilyQuorum;
  /**
   * Whether exports may be missing from the record. That happens if an HSM of the family was removed before
   * it reported them, or if a limit stopped the recording.
   */
  readonly mayHaveUnknownExports?: boolean;
  /** The custom key store that uses the key through this cluster, if any. */
  readonly store:
    | {
        readonly id: string;
        readonly isConnected: boolean;
        /**
         * Whether the server has a password, so that ConnectCustomKeyStore needs no secret from its caller.
         */
        readonly canConnect: boolean;
        /** Whether receipts show that every HSM has discarded the password of `kmsuser`. */
        readonly passwordDiscarded: boolean;
        /**
         * When the password was stored, in milliseconds since the epoch. Later backups may contain it in
         * encrypted form.
         */
        readonly passwordSince: number;
      }
    | undefined;
}

/** Identifies key material in HSMs. */
export interface HsmMaterialName extends AccountRegion {
  /**
   * An ID that every copy of the material shares. If it is undefined, this name stands for all keys of the
   * cluster.
   */
  readonly lineage: string | undefined;
  /** The cluster that generated or exported the material. */
  readonly clusterId: string;
  /** The custom key store that uses it. */
  readonly storeId: string | undefined;
  /** Set for a simulated material that is generated in the account's hardware, if it has any. */
  readonly prefersHardware?: true;
  /** When it was generated, in milliseconds since the epoch. Undefined if unknown. */
  readonly made: number | undefined;
  /**
   * When it was erased from all members, according to a receipt. Undefined while a member may still have it.
   */
  readonly erased: number | undefined;
}

/** Maps each cluster id to the clusters of its family that could not be queried for exports. */
export type UnreachableClusters = ReadonlyMap<string, readonly string[]>;

export interface HsmFacts {
  /** Returns the names by which declarations can refer to HSMs, clusters, key stores and their machines. */
  names(): Promise<Names>;
  /** Returns the devices on the server's machine that clusters of the account use. */
  localDevices(account: string): Promise<readonly string[]>;
  /** Returns the operator's HSM hosts that may get the account's new HSMs. Without any, the server does. */
  hostsForNewHsms(account: string): readonly string[];
  /**
   * Queries the HSMs and records their exports. Returns the clusters that could not be queried, and so may
   * have unrecorded exports. If `again` is set, as for later pages of a report, the previous result is
   * reused.
   */
  askExports(again: boolean): Promise<UnreachableClusters>;
  /**
   * Returns the clusters that hold the material, even if only in backups. The result also has the last
   * cluster that formerly held it, marked with `hasNoCopy`. Returns undefined if the material's cluster is
   * not on this server, in which case its holders are unknown.
   */
  clustersWithMaterial(material: HsmMaterialName): Promise<readonly HsmCluster[] | undefined>;
  /**
   * Returns the owner of a cluster, even after the cluster was deleted. Undefined if this server has no such
   * cluster.
   */
  ownerOf(clusterId: string): Promise<AccountId | undefined>;
  /**
   * Returns the HSM hours of an account and Region, or of one of its clusters. Partial hours are rounded up, as
   * AWS bills them.
   */
  hours(place: AccountRegion, clusterId?: string): Promise<HsmHours>;
}

export interface HsmHours {
  readonly total: number;
  /** The number of HSMs that are not deleted. AWS bills each, whatever its state. */
  readonly present: number;
}
