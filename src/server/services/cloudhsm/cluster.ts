/**
 * A cluster: one row of table `hsm-cluster`, `<account>/<region>/<cluster id>`, with its HSMs. The row has
 * the desired state; the reported state of each HSM is in keys/hsm-host/hosts.ts.
 */

import type { SecretsLocation } from '../../../base/aws/secrets-tag.ts';
import type { ClusterMode, Tag } from '../../../base/aws/shapes/cloudhsmv2.ts';
import type { AccountId, AccountRegion } from '../../../base/ids.ts';
import { accountRegionPrefix } from '../../../base/ids.ts';
import type { Certification } from '../../../keys/hsm/protocol/chain.ts';
import type { Bootstrap } from '../../../keys/hsm/protocol/host-messages.ts';
import type { Tampering } from '../../../keys/hsm/protocol/tampering.ts';
import type { Mode } from '../../../keys/hsm/protocol/values.ts';
import type { Location } from '../../../keys/hsm-host/hosts.ts';
import type { RowsChange, Stored } from '../../platform/database/rows-contract.ts';
import { defineIndex, defineTable, indexSource } from '../../platform/database/table.ts';

/** The stored states. DEGRADED is not stored, but derived from the HSMs. */
export type StoredClusterState =
  | 'CREATE_IN_PROGRESS'
  | 'UNINITIALIZED'
  | 'INITIALIZE_IN_PROGRESS'
  | 'INITIALIZED'
  | 'ACTIVE'
  | 'DELETE_IN_PROGRESS'
  | 'DELETED';

export interface HsmRecord {
  readonly id: string;
  readonly zone: string;
  readonly eniId: string;
  /** An address of 127.0.0.0/8, or the port on another machine (rules/addresses.ts). */
  readonly address: string;
  /** The id of its machine. If absent, it is the cluster's `elsewhere`. */
  readonly machine?: string;
  readonly state: 'CREATE_IN_PROGRESS' | 'ACTIVE' | 'DELETE_IN_PROGRESS';
  readonly beginning: Bootstrap;
  /** The backup that it is restored from. */
  readonly backupId?: string;
  /**
   * When the HSM was first found locked, in milliseconds since the epoch; null while it is unlocked. Until
   * then its memory had the cluster's keys, which the custody report shows.
   */
  readonly lockedSince?: number | null;
  /** The tampering that the HSM reported; null once it has verified its files again. */
  readonly tampering?: Tampering | null;
  /** The backup that is made before the HSM is erased. */
  readonly lastBackup?: string;
  /** The size of its logs of keys and of audit entries, for the ledger. It is absent while they are small. */
  readonly logBytes?: number;
  /** Set on the last HSM before its removal, once all of the cluster's exports are recorded. */
  readonly heard?: boolean;
  /** Milliseconds since the epoch. */
  readonly created: number;
  /** When DeleteHsm was called. Later changes of the cluster no longer reach it. */
  readonly deleted?: number;
  /** The cluster's mode at that time. */
  readonly deletedIn?: Mode;
  /** When its owner gave it up. In `lost`, it is then never erased. */
  readonly givenUp?: number;
}

/** A machine other than the server's. */
export interface MachineRecord {
  readonly id: string;
  /**
   * Every name that the settings have had for it, the latest last. Declared facts refer to it by these names.
   */
  readonly names: readonly string[];
  /**
   * For a tenant's machine, its `added` when it got the cluster's first HSM. No later addition counts for the
   * cluster.
   */
  readonly added?: number;
  /** When it got the cluster's first HSM, in milliseconds since the epoch. Rows of 0.4.0 lack it. */
  readonly since?: number;
}

export interface Initialization {
  /** PEM. */
  readonly clusterCertificate: string;
  readonly trustAnchor: string;
  /** The fingerprint of the cluster key that activation made, if it made one. No receipt predates it. */
  readonly activationKey?: string;
  /** The certificates that an administrator has installed since. The first ones still name the family. */
  readonly renewal?: Certification;
}

/**
 * When each value of the tag `lockholm:secrets-on` was last stated, in milliseconds since the epoch. None is
 * ever removed, because copies may remain.
 */
export type SecretsHistory = Readonly<Partial<Record<SecretsLocation, number>>>;

/** The quorum of administrators, as all active HSMs have reported it. */
export interface ClusterQuorum {
  /** The number of administrators who must approve, at least 2. */
  readonly size: number;
  /** When it was set, by the clock of an HSM. It only tells one setting from the next. */
  readonly since: number;
  /** Whether an administrator has a password that another one chose. */
  readonly hasGivenPasswords: boolean;
  /**
   * When the owner stated that only a keeper has the unlock code, in milliseconds since the epoch. Every
   * later backup has the quorum and that code. Absent if that was not stated, or may no longer hold.
   */
  readonly keeperSince?: number;
}

export interface ClusterRecord extends AccountRegion {
  readonly id: string;
  readonly state: StoredClusterState;
  /** Milliseconds since the epoch. */
  readonly created: number;
  readonly deleted?: number;
  readonly hsmType: string;
  readonly mode: ClusterMode;
  /**
   * How its HSMs start (docs/kms/cloudhsm-clusters.md). Once it has HSMs, this follows the mode that they
   * report.
   */
  readonly start: Mode;
  /** Set for good when it leaves unattended mode, because a thief from that time has its keys. */
  readonly wasUnattended?: true;
  /** The device that holds its keys. All clusters of a family have the same. */
  readonly device?: string;
  /** Subnet by availability zone. */
  readonly subnets: Readonly<Record<string, string>>;
  readonly retentionDays: number;
  readonly sourceBackupId?: string;
  /** The owner of that backup, if it is another account. */
  readonly sourceAccount?: AccountId;
  /** The first cluster of the family: clusters restored from backups have the same cluster key. */
  readonly family: string;
  /** The id of the machine of its first HSM. Absent for the server's own, which then has all of its HSMs. */
  readonly elsewhere?: string;
  /** Every other machine that has had one of its HSMs. Read it with `machinesOf`. */
  readonly machines?: readonly MachineRecord[];
  /** In rows without `machines`: the names of the machine `elsewhere`. */
  readonly machineNames?: readonly string[];
  /** PEM; set from the first HSM until the cluster is initialized. */
  readonly csr?: string;
  /** The input of InitializeCluster. It is not valid yet in state INITIALIZE_IN_PROGRESS. */
  readonly initialization?: Initialization;
  /** The fingerprints of the cluster's key and its predecessors, newest first. Key stores pin the first. */
  readonly clusterKeys?: readonly string[];
  readonly tags: readonly Tag[];
  readonly secretsOn?: SecretsHistory;
  /** Absent or null if there is none, as with HSMs of version 0.3.0. */
  readonly quorum?: ClusterQuorum | null;
  readonly hsms: readonly HsmRecord[];
  /**
   * HSMs that were deleted while their machine could not be reached. They are erased if it comes back, unless
   * given up.
   */
  readonly lost?: readonly HsmRecord[];
  /** The total hours of HSMs that were removed, each rounded up as AWS bills them. */
  readonly meteredHours?: number;
  /**
   * Some exports may never be known: the last HSM was removed before all were recorded, or a restore lost a
   * record.
   */
  readonly unheard?: boolean;
  /**
   * A limit has ended a reading of its exports, so they count as unknown whenever they cannot be read in
   * full. It stays set, because a tenant's machine could otherwise cause commits without end.
   */
  readonly wasCutShort?: boolean;
  /** When the next daily backup is due; set since the activation. */
  readonly nextBackup?: number;
}

/** HSM clusters: `<account>/<region>/<cluster id>`. */
export const clusterTable = defineTable<ClusterRecord>({
  name: 'hsm-cluster',
  sinceSchema: 9,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: {
    of: ({ value: { account, hsms } }) => ({
      account,
      processes: hsms.length,
      contentBytes: hsms.reduce((sum, { logBytes = 0 }) => sum + logBytes, 0),
    }),
  },
});
export type StoredCluster = Stored<ClusterRecord>;

/** Addresses that HSMs listen on. */
export const hsmsByAddress = defineIndex<{ readonly hsmId: string }>({
  name: 'hsm-address',
  sources: [
    indexSource(clusterTable, ({ value }) => value.hsms.map(({ id, address }) => [address, { hsmId: id }])),
  ],
  sinceSchema: 9,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: 'none',
});

export const clusterRowId = (accountRegion: AccountRegion, id: string): string =>
  accountRegionPrefix(accountRegion) + id;

/**
 * Returns a change that replaces the row. Its commit fails if the row has changed since `stored` was read.
 */
export const replaceCluster = (stored: StoredCluster, value: ClusterRecord): RowsChange =>
  clusterTable.update(stored, value);

/** Like `replaceCluster`, but changes only the given fields. */
export const putCluster = (stored: StoredCluster, change: Partial<ClusterRecord>): RowsChange =>
  replaceCluster(stored, { ...stored.value, ...change });

/** Like `putCluster`, but changes fields of one HSM. */
export const putHsm = (stored: StoredCluster, id: string, change: Partial<HsmRecord>): RowsChange =>
  putCluster(stored, { hsms: changeHsm(stored.value.hsms, id, change) });

/** Returns a copy of the list in which `change` is applied to the HSM with this id. */
export const changeHsm = (
  hsms: readonly HsmRecord[],
  id: string,
  change: Partial<HsmRecord>,
): readonly HsmRecord[] => hsms.map((hsm) => (hsm.id === id ? { ...hsm, ...change } : hsm));

/** The HSMs that are not being deleted. */
export const membersOf = ({ hsms }: ClusterRecord): readonly HsmRecord[] =>
  hsms.filter(({ state }) => state !== 'DELETE_IN_PROGRESS');

export const locationOf = ({ account, elsewhere }: ClusterRecord, hsm: HsmRecord): Location => ({
  account,
  machine: hsm.machine ?? elsewhere,
});

/** Returns every machine other than the server's that has had one of the cluster's HSMs. */
export const machinesOf = ({
  machines,
  elsewhere,
  machineNames = [],
}: ClusterRecord): readonly MachineRecord[] =>
  machines ?? (elsewhere === undefined ? [] : [{ id: elsewhere, names: machineNames }]);

/**
 * Returns the cluster's machines, with `name` as the latest name of the machine `id`. `times` are recorded
 * only if the machine is new to the cluster.
 */
export function withMachine(
  cluster: ClusterRecord,
  id: string,
  name: string,
  times: Pick<MachineRecord, 'added' | 'since'> = {},
): readonly MachineRecord[] {
  const all = machinesOf(cluster);
  const former = all.find((machine) => machine.id === id) ?? { id, names: [], ...times };
  const names = [...former.names.filter((each) => each !== name), name];
  return [...all.filter((machine) => machine.id !== id), { ...former, names }];
}

export const hasHadHsms = ({ hsms, meteredHours }: ClusterRecord): boolean =>
  hsms.length > 0 || meteredHours !== undefined;

const HOUR_MS = 3_600_000;

/** Returns the age of an HSM in hours, rounded up as AWS bills it. */
export const ageInHours = ({ created }: HsmRecord, now: number): number =>
  Math.max(1, Math.ceil((now - created) / HOUR_MS));
