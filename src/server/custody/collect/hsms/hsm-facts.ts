/**
 * The interface through which collectors query HSM clusters and custom key stores. clusters.ts implements it.
 */
import type { AccountId, AccountRegion } from '../../../../base/ids.ts';
import type { Names } from '../../../../custody/names.ts';
import type { MachineProvider } from '../../../services/cloudhsm/index.ts';

export interface HsmMember {
  readonly id: string;
  /** Undefined if unknown, in which case the operator's machine is assumed. */
  readonly host: string | undefined;
  /** The user of the operating system. Undefined if it is the server's own user, or unknown. */
  readonly user: string | undefined;
  /** Whether the HSM is running and unlocked, and so has its keys in memory. */
  readonly isUnlocked: boolean;
  /**
   * Set if it left the cluster in unattended mode, so that its host's seal opens it whatever the mode is now.
   */
  readonly sealOpens?: boolean;
  /** Set if its owner abandoned it, so that it will never send a receipt. */
  readonly wasGivenUp?: boolean;
}

export interface HsmBackup {
  readonly id: string;
  /** When it is destroyed, milliseconds since the epoch; undefined when it does not expire. */
  readonly until: number | undefined;
  /** Undefined if unknown, in which case the operator's machine is assumed. */
  readonly host: string | undefined;
  /**
   * Whether the backup was created in unattended mode. If so, the host's seal opens it even after a mode
   * change.
   */
  readonly sealOpens: boolean;
  /**
   * Set for an image from another machine. `sealOpens` then refers to that machine's seal. `host` is
   * undefined if it is unknown.
   */
  readonly madeOn?: { readonly host: string | undefined; readonly hasRecoveryKey: boolean };
}

/** A machine on which the unlock code and the administrator's password were saved. */
export interface SavedSecrets {
  /** Undefined if unknown, in which case the operator's machine is assumed. */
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
  /** The company that rents the machine out, as the account declared it. Absent if it is not declared. */
  readonly provider?: MachineProvider | undefined;
  /** The providers that the account declared earlier, or for other addresses of the machine. */
  readonly formerProviders?: readonly MachineProvider[];
}

/** A backup that lacks the quorum, or that an unlock code other than the keeper's opens. */
export interface EarlierBackup {
  readonly id: string;
  readonly region: string;
  /** When it will be gone, or was, in milliseconds since the epoch. Undefined if it does not expire. */
  readonly until: number | undefined;
  /** Whether its deletion has been requested. */
  readonly isDeleted: boolean;
  /** Whether it is deleted, but a machine that cannot be reached still has its file. */
  readonly isLeftOnMachine: boolean;
}

/** A reason why one person may still get at the keys of a cluster with a quorum, or a family without one. */
export interface QuorumGap {
  readonly kind:
    | 'no quorum'
    | 'unattended'
    | 'given password'
    | 'unlock code'
    | 'declared keeper'
    | 'device'
    | 'shared'
    | 'lost HSM'
    | 'unknown exports'
    | 'no HSMs';
  readonly cluster: string;
  readonly region: string;
}

/** The quorum of administrators in a family of clusters. It counts only if all three lists are empty. */
export interface FamilyQuorum {
  /** The smallest quorum among the clusters that have one, or 1 if none has. */
  readonly size: number;
  readonly gaps: readonly QuorumGap[];
  readonly backups: readonly EarlierBackup[];
  /** The ids of the server's backups that have an earlier backup or image. */
  readonly serverBackups: readonly string[];
  /**
   * The last time at which an earlier backup of the HSMs exists, and at which the server's backup can copy
   * one, in milliseconds since the epoch. They suppose that the gaps are closed now, and that backups which
   * do not expire are deleted now.
   */
  readonly lastKept: number;
  readonly lastCopied: number;
}

export interface HsmCluster {
  readonly id: string;
  /** `unattended`: the storage key of its HSMs is wrapped to their machine's seal too. */
  readonly mode: 'attended' | 'unattended';
  /** Whether the HSMs are configured as remote, but their host was reached at a local address. */
  readonly isRemoteAtLocalAddress?: boolean;
  /**
   * The device that holds the material. `host` is the machine of the HSMs, or undefined if that is unknown.
   */
  readonly device?: { readonly name: string; readonly host: string | undefined; readonly isErased: boolean };
  /** Set for a supposed cluster on `OWN_MACHINE`, where only the tenant is root. */
  readonly isOnOwnMachine?: boolean;
  /**
   * Whether the HSMs still authenticate with the cluster key that their host could read before activation.
   */
  readonly hasFirstKey?: boolean;
  /** The claimed machines of all clusters of the family, because they share their history. */
  readonly claimed?: readonly ClaimedMachine[];
  readonly sharing?: readonly HsmSharing[];
  readonly savedSecrets?: readonly SavedSecrets[];
  /** Set if no HSM, backup or device of the cluster has the material any more. Only exposures count then. */
  readonly hasNoCopy?: true;
  /** The HSMs that have not been deleted. */
  readonly members: readonly HsmMember[];
  /** The existing backups that contain the material. */
  readonly backups: readonly HsmBackup[];
  /**
   * The period in which the material was in an HSM's memory or accessible with the seal, in milliseconds
   * since the epoch. It is an upper bound, because not every lock is recorded. `to` is undefined while the
   * period lasts. `machines` has every machine that it was ever on, each with all names that it has had.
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
   * the epoch, and is undefined while one may exist. `wasUnattended` is set if a seal opened any of them.
   */
  readonly files?: {
    readonly clusters: readonly string[];
    readonly to: number | undefined;
    readonly wasUnattended: boolean;
  };
  /** Whether a user can export the key by wrapping it. */
  readonly extractable: boolean;
  /** Set for the keys that never left the HSMs. It is the same for all clusters of a family. */
  readonly quorum?: FamilyQuorum;
  /**
   * Whether exports may be missing from the record. That happens if an HSM of the family was removed before
   * it reported them, or if a limit stopped the recording.
   */
  readonly mayHaveUnknownExports?: boolean;
  /** Undefined when no custom key store uses the key through this cluster. */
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
         * When the password was stored, in milliseconds since the epoch. Later backups may contain its token.
         */
        readonly passwordSince: number;
      }
    | undefined;
}

/** Identifies key material in HSMs. */
export interface HsmMaterialName extends AccountRegion {
  /** The lineage of the material, which is the same for every copy. Undefined for all keys of the cluster. */
  readonly lineage: string | undefined;
  /** The cluster that generated or exported the material. */
  readonly clusterId: string;
  /** The custom key store that uses it. */
  readonly storeId: string | undefined;
  /** Set for a supposed material that is generated in the account's hardware, if it has any. */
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
  /**
   * Queries the HSMs and records their exports. Returns the clusters that could not be queried, and so may
   * have unrecorded exports. If `again` is set, as for later pages of a report, the previous result is
   * reused.
   */
  askExports(again: boolean): Promise<UnreachableClusters>;
  /**
   * Returns the clusters that hold the material, even if only in backups. Of those that once held it, the
   * result has the last one, marked with `hasNoCopy`. Returns undefined if the material's cluster is not on
   * this server, in which case its holders are unknown.
   */
  clustersWithMaterial(material: HsmMaterialName): Promise<readonly HsmCluster[] | undefined>;
  /**
   * Returns the owner of a cluster, even after the cluster was deleted. Undefined if this server has no such
   * cluster.
   */
  ownerOf(clusterId: string): Promise<AccountId | undefined>;
  /** Returns the HSM hours of an account and Region. Partial hours are rounded up, as AWS bills them. */
  hours(place: AccountRegion): Promise<HsmHours>;
}

export interface HsmHours {
  readonly total: number;
  /** HSMs that are not deleted: AWS bills each, whatever its state. */
  readonly present: number;
}

/** The facts of a server without HSMs. */
export const noHsms: HsmFacts = {
  names: async () => ({ hosts: [], users: [], processes: [], places: [], secrets: [] }),
  localDevices: async () => [],
  askExports: async () => new Map(),
  clustersWithMaterial: async () => undefined,
  ownerOf: async () => undefined,
  hours: async () => ({ total: 0, present: 0 }),
};
