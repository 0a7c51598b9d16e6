/**
 * Defines the behavior that differs between a single server and a node of a high-availability cluster while
 * the API process runs. deployment.ts defines the differences during the earlier stages of startup.
 */

import type { BundleStore } from '@lockholm/audit-tree/tree/bundle-store';
import type { BackupDeployment, PendingRestore } from '@lockholm/backup/api-process';
import type { Call } from '@lockholm/base/aws/call';
import type { DiskSpace } from '@lockholm/base/files/disk-gauge';
import type { FreeSpace } from '@lockholm/base/files/disk-space';
import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import type { VolumeClient } from '@lockholm/keys/volume-host/client';
import type { prepareClients } from '@lockholm/operator/accounts/first-account';
import type { ArchiveStore } from '@lockholm/operator/orders/archive-store';
import type { ServerFacts } from '@lockholm/operator/parts';
import type { NodeHealth } from '@lockholm/operator/problems';
import type { PipelineCall } from '@lockholm/platform/api/call';
import type { PostgresAddress } from '@lockholm/platform/database/postgres/address';
import type { RowSpace } from '@lockholm/platform/database/row-space';
import type { Heartbeats } from '@lockholm/platform/jobs/leader-jobs';
import type { Peers } from '@lockholm/platform/service/platform';
import type { SealChanges } from '@lockholm/seal-rotation/operations/seal';

/**
 * This process as a member of the group of API processes that share a database. A single server is the only
 * member of its group.
 */
export interface Membership {
  /** Whether this is a node of a cluster. It is only passed to the custody report: do not branch on it. */
  readonly isNode: boolean;
  readonly backup: BackupDeployment;
  /** The address of the PostgreSQL database, whose TLS certificates are monitored. Undefined for SQLite. */
  readonly databaseAddress: PostgresAddress | undefined;
  /** Whether the database keeps deleted rows in places that the server cannot erase. */
  readonly hasHistory: boolean;
  /** The owner name under which jobs are leased. */
  readonly jobOwner: string;
  /** Shares the state of the leader's background work with the other nodes. */
  readonly heartbeats: Heartbeats;
  /** Stores the bundles of hashes that make up the audit log's Merkle tree. */
  readonly bundles: BundleStore;
  /** Describes and publishes the effects of a change to the seal. */
  readonly sealChanges: SealChanges;
  /** The services that cannot run here, by name, each with the condition under which it is refused. */
  readonly refusedServices: ReadonlyMap<string, string>;
  /** Resolves when a database failover can no longer silently undo the changes that calls wait for. */
  backedUp(): Promise<unknown>;
  /** Returns the number of members that were alive at the last heartbeat. */
  countAlive(): number;
  /** Runs `work` while no other member runs work under the same lock. */
  exclusively(lock: string, work: () => Promise<void>): Promise<void>;

  /** Chooses the volume host. Nothing connects before `HostLinks.open`. */
  linkHosts(hsmHost: HsmHosts, localVolumes: VolumeClient): HostLinks;
  /**
   * Returns the identity by which hosts distinguish this server from others, and from a restored copy of it.
   */
  identityForHosts(): Promise<string>;
  /** Starts measuring the database and following its changes, until the API process closes. */
  watchDatabase(): Promise<DatabaseWatch>;
  /** Writes the files that a restored data folder lacks, from the database. */
  restoreFiles(restore: PendingRestore): Promise<void>;
  /** Records that the restore is complete. */
  endRestore(restore: PendingRestore): Promise<void>;
  /**
   * Records why the services did not start, so that the next API process can enter recovery mode instead of
   * failing again.
   */
  noteFailedStart(error: unknown): Promise<void>;
  /** Keeps enough disk space reserved for the next start, until the API process closes. */
  reserveStartSpace(): void;
  /** Writes the credentials and profiles for clients on this machine, where the deployment has any. */
  prepareClients(parts: Parameters<typeof prepareClients>[0]): Promise<void>;

  /** Called before every call. Throws if this member may not serve the call. */
  checkCall(call: Pick<Call, 'caller'>): void;
  /** Called before every response. Returns a promise only if the response has to wait. */
  beforeAnswer(call: PipelineCall): Promise<void> | undefined;
}

interface HostLinks {
  readonly volumeHost: VolumeClient;
  /** Connects to the hosts of HSMs and of volumes. */
  open(identity: string): void;
}

/** Monitors the database's free space, health and changes. */
export interface DatabaseWatch {
  /** Reads the commits of other nodes. A single server has no such step, so that its calls await nothing. */
  readonly catchUp: (() => Promise<void>) | undefined;
  /**
   * Makes calls wait for up to the time in the setting `store-wait` while the database is unavailable, until
   * the returned function is called. Startup and shutdown should fail quickly instead.
   */
  retryDuringOutages(): () => void;
  /** The services' view of the other nodes. */
  readonly peers: Peers | undefined;
  readonly health: NodeHealth;
  /** What `lockholm status` reports about nodes and their database. */
  readonly facts: Pick<ServerFacts, 'node' | 'database'>;
  /** Stores the archives of data that is disclosed under legal orders. */
  readonly archives: ArchiveStore;
  /** Measures the disk space that is available for database rows. */
  readonly rowSpace: ConstructorParameters<typeof RowSpace>[0];
  journalSpace(): FreeSpace;
  /** Whether the last write to the audit log failed because a disk of this machine is full. */
  isJournalDiskFull(): boolean;
  /** Returns the space of a database that is not in a folder of this machine, if its size is known. */
  remoteDisks(): readonly DiskSpace[];
}
