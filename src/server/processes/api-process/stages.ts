/**
 * The types of the components that exist after each stage of the API process's startup. api-process.ts runs
 * the stages in the order of this file.
 *
 * The *journal* stores the audit log. The *domain state* lists the domain keys, which encrypt all stored
 * keys. *Custodians* are the people who must jointly approve sensitive operations and settings.
 */

import type { DiskSpaceMonitor } from '../../../base/files/disk-monitor.ts';
import type { Region } from '../../../base/ids.ts';
import type { EngineClient } from '../../../keys/engine/protocol/client.ts';
import type { HsmHosts } from '../../../keys/hsm-host/hosts.ts';
import type { CallSeal } from '../../../keys/seal/state.ts';
import type { VolumeClient } from '../../../keys/volume-host/client.ts';
import type {
  BoundBackup,
  CommitTracker,
  HandOver,
  PendingRestore,
  Suspension,
} from '../../durability/backup/api-process.ts';
import type { BackupParts } from '../../durability/backup/index.ts';
import type { Scrub } from '../../durability/scrub/start.ts';
import type { HistoryFile } from '../../log-tree/history/history-file.ts';
import type { WatchedLog } from '../../log-tree/problems.ts';
import type { ServerTree } from '../../log-tree/tree/tree.ts';
import type { OpenCustodians } from '../../operator/custodians/start.ts';
import type { EngineWatch } from '../../operator/engine-watch.ts';
import type { FailedAuthentication } from '../../operator/monitoring/failed-authentication.ts';
import type { Monitor } from '../../operator/monitoring/monitor.ts';
import type { NodeHealth, WatchedServer } from '../../operator/problems.ts';
import type { HttpListener } from '../../platform/api/http/listener.ts';
import type { JournalBudget } from '../../platform/api/journal-budget.ts';
import type { Ledger } from '../../platform/api/ledger.ts';
import type { Pipeline } from '../../platform/api/pipeline.ts';
import type { FreshRows } from '../../platform/audit/fresh-rows/fresh-rows.ts';
import type { BlockJournal } from '../../platform/audit/journal/journal.ts';
import type { JournalStore } from '../../platform/audit/journal/store.ts';
import type { Audit } from '../../platform/audit/open-audit.ts';
import type { JournalRetention, RetentionRules } from '../../platform/audit/retention.ts';
import type { Authorizer } from '../../platform/auth/authorizer.ts';
import type { Store } from '../../platform/database/contract.ts';
import type { DeletionGuard } from '../../platform/database/deletion-guard.ts';
import type { engineAuthenticator } from '../../platform/database/engine-authenticator.ts';
import type { Eraser } from '../../platform/database/eraser.ts';
import type { Leadership } from '../../platform/database/leader.ts';
import type { ApiProcessRows } from '../../platform/database/rows-contract.ts';
import type { Tables } from '../../platform/database/table.ts';
import type { ClockGuard } from '../../platform/jobs/clock-guard.ts';
import type { LeaderJobs } from '../../platform/jobs/leader-jobs.ts';
import type { ServiceHost } from '../../platform/service/host.ts';
import type { EventParts } from '../../platform/service/server-event.ts';
import type { RunningSubsystem } from '../../platform/service/subsystem.ts';
import type { Domain } from '../../rotation/domain-keys/domain.ts';
import type { reloadingEngine } from '../../rotation/domain-keys/reloading-engine.ts';
import type { SharedSettings } from '../../settings/shared.ts';
import type { StartContext } from '../../settings/start-context.ts';
import type { Addresses } from '../startup/ipc.ts';
import type { DatabaseWatch, Membership } from './membership.ts';

/** The state before anything is opened. */
export interface Opening extends StartContext {
  /** Calls the supervisor, which has the seal. */
  readonly seal: CallSeal;
  /** In milliseconds since the epoch. */
  readonly started: number;
}

/**
 * The result of `openStoreAndJournal`. No engine is connected yet, so the MACs of database rows cannot be
 * verified.
 */
export interface StoreAndJournal {
  /** The database with the wrappers that store-and-journal.ts lists. */
  readonly store: Store;
  readonly tables: Tables;
  /** Detects outdated database rows, by comparing them with the audit log. */
  readonly freshRows: FreshRows;
  /** Tracks which commits are not in the backup repository yet. */
  readonly commits: CommitTracker;
  /** This API process's name in the journal. */
  readonly node: string;
  readonly leader: Leadership;
  readonly audit: Audit;
  readonly journalStore: JournalStore;
  /** Lets commands read a journal that is not in the data folder. */
  readonly journalOperation: WatchedLog['journalOperation'];
  /** Writes the audit events for the server's own actions. */
  readonly events: EventParts & { readonly journal: BlockJournal; readonly region: Region };
  readonly retention: JournalRetention;
  /** This node's record of how far the database had advanced, which reveals lost commits. */
  readonly historyFile: HistoryFile;
}

/** The result of `openEngines`. The engines have no domain keys yet. */
export interface Engines {
  readonly engine: EngineClient;
  readonly watch: EngineWatch;
  /** `unseal` sets `domain`. From then on, an engine that restarts gets the domain state again. */
  readonly loaded: { domain?: Domain };
}

/** The settings that all nodes of a high-availability cluster must agree on. */
export interface CommonSettings
  extends Pick<SharedSettings, 'attestationRoots' | 'differing' | 'publish' | 'load'> {
  /** A condition for commits that depend on these settings, if another node can change them. */
  readonly unchanged: SharedSettings['unchanged'] | undefined;
}

/** The result of `unseal`. Keys can be used, rows can be verified, and events can be appended. */
export interface Unsealed {
  readonly engine: ReturnType<typeof reloadingEngine>;
  readonly authenticator: ReturnType<typeof engineAuthenticator>;
  readonly pendingCalls: EngineClient['pendingCalls'];
  readonly watch: EngineWatch;
  readonly domain: Domain;
  readonly rows: ApiProcessRows;
  /** Set if the folder was restored from a backup, and the restore is not complete yet. */
  readonly restore: PendingRestore | undefined;
  /** Ends the leader's work for the journal. */
  readonly stopLeading: () => Promise<void>;
  readonly custodians: OpenCustodians;
  readonly sharedSettings: CommonSettings;
}

/** The stages so far. From here on, `settings` are those that the custodians have approved. */
export interface OpenApiProcess extends Opening, StoreAndJournal, Unsealed {}

/** The state after `OpenDatabase.join`. A node now sends heartbeats, and may lead. */
export interface JoinedApiProcess extends OpenApiProcess {
  readonly membership: Membership;
}

/** The result of `useHosts`. */
export interface Hosts {
  readonly hsmHost: HsmHosts;
  readonly volumeHost: VolumeClient;
  /** Connects to both hosts. A restored server does so only once it is promoted. */
  openHosts(identity: string): void;
}

/**
 * The result of `openPipeline`: the request pipeline, and those of its parts that other components also use.
 */
export interface CallPath {
  readonly pipeline: Pipeline;
  readonly authorizer: Authorizer;
  /** Limits how much each caller writes to the audit log. */
  readonly budget: JournalBudget;
  /** Enforces the accounts' storage limits. */
  readonly ledger: Ledger;
  readonly databaseWatch: DatabaseWatch;
}

/** The result of `openBase`: everything that services and other subsystems share. */
export interface Base extends JoinedApiProcess, Hosts, CallPath {
  /** Tracks which accounts are suspended. */
  readonly suspension: Suspension;
  /** The state of a planned move to another server. */
  readonly handOver: HandOver;
  /** Whether the account's scheduled actions must wait, because the account could not cancel them. */
  readonly isSuspended: (account: string) => boolean;
  /** Like `isSuspended`, but also true in the grace period after the operator's suspension. */
  readonly areDeletionsHeld: (account: string) => boolean;
  readonly erase: Eraser['erase'];
  readonly erasureProblem: Eraser['problem'];
  /** Delays scheduled actions after the clock has jumped. */
  readonly guard: ClockGuard;
  readonly deletionGuard: DeletionGuard;
  /** The audit log's Merkle tree. */
  readonly tree: ServerTree;
  /** Records in the tree that entries of the journal expire. */
  readonly announceExpiry: RetentionRules['announce'];
  readonly jobs: LeaderJobs;
}

/** The result of `startServices`. Everything runs, but no client can connect yet. */
export interface ServingApiProcess extends Base {
  /** Holds the running AWS services. */
  readonly host: ServiceHost;
  /** The subsystems that are not services. */
  readonly others: readonly RunningSubsystem[];
  readonly backups: BoundBackup & Pick<BackupParts, 'goLive'>;
  /** The background check that finds and repairs damaged data. */
  readonly scrub: Scrub;
}

/** The result of `startMonitoring`, which runs just before the listeners start. */
export interface MonitoredApiProcess extends ServingApiProcess {
  readonly trust: WatchedServer['trust'];
  readonly isStarting: () => boolean;
  readonly disks: DiskSpaceMonitor;
  readonly failures: FailedAuthentication;
  readonly measureDisks: WatchedServer['measureDisks'];
  readonly refreshDisks: WatchedServer['refreshDisks'];
  readonly health: NodeHealth;
  readonly monitor: Monitor;
}

/** The result of `startListening`. */
export interface Listening {
  readonly addresses: Addresses;
  readonly listeners: readonly HttpListener[];
}
