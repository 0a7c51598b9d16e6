/**
 * The types of the components that exist after each stage of the API process's startup. api-process.ts runs
 * the stages in the order of this file.
 *
 * The *journal* stores the audit log. The *domain state* lists the domain keys, which encrypt all stored
 * keys. *Custodians* are the people who must jointly approve sensitive operations and settings.
 */

import type { HistoryFile } from '@lockholm/audit-tree/history/history-file';
import type { WatchedLog } from '@lockholm/audit-tree/problems';
import type { ServerTree } from '@lockholm/audit-tree/tree/tree';
import type { BackupParts } from '@lockholm/backup';
import type { BoundBackup, CommitTracker, HandOver, PendingRestore } from '@lockholm/backup/api-process';
import type { DiskSpaceMonitor } from '@lockholm/base/files/disk-monitor';
import type { Region } from '@lockholm/base/ids';
import type { EngineClient } from '@lockholm/keys/engine/protocol/client';
import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import type { CallSeal } from '@lockholm/keys/seal/state';
import type { VolumeClient } from '@lockholm/keys/volume-host/client';
import type { OpenCustodians } from '@lockholm/operator/custodians/start';
import type { EngineWatch } from '@lockholm/operator/engine-watch';
import type { FailedAuthentication } from '@lockholm/operator/monitoring/failed-authentication';
import type { Heartbeat } from '@lockholm/operator/monitoring/heartbeat';
import type { Monitor } from '@lockholm/operator/monitoring/monitor';
import type { NodeHealth, WatchedServer } from '@lockholm/operator/problems';
import type { HttpListener } from '@lockholm/platform/api/http/listener';
import type { JournalBudget } from '@lockholm/platform/api/journal-budget';
import type { Ledger } from '@lockholm/platform/api/ledger';
import type { Pipeline } from '@lockholm/platform/api/pipeline';
import type { FreshRows } from '@lockholm/platform/audit/fresh-rows/fresh-rows';
import type { BlockJournal } from '@lockholm/platform/audit/journal/journal';
import type { JournalStore } from '@lockholm/platform/audit/journal/store';
import type { Audit } from '@lockholm/platform/audit/open-audit';
import type { JournalRetention, RetentionRules } from '@lockholm/platform/audit/retention';
import type { Authorizer } from '@lockholm/platform/auth/authorizer';
import type { Suspension } from '@lockholm/platform/auth/suspension';
import type { Store } from '@lockholm/platform/database/contract';
import type { DeletionGuard } from '@lockholm/platform/database/deletion-guard';
import type { engineAuthenticator } from '@lockholm/platform/database/engine-authenticator';
import type { Eraser } from '@lockholm/platform/database/eraser';
import type { Leadership } from '@lockholm/platform/database/leader';
import type { ApiProcessRows } from '@lockholm/platform/database/rows-contract';
import type { Tables } from '@lockholm/platform/database/table';
import type { ClockGuard } from '@lockholm/platform/jobs/clock-guard';
import type { LeaderJobs } from '@lockholm/platform/jobs/leader-jobs';
import type { ServiceHost } from '@lockholm/platform/service/host';
import type { EventParts } from '@lockholm/platform/service/server-event';
import type { RunningSubsystem } from '@lockholm/platform/service/subsystem';
import type { Scrub } from '@lockholm/scrub/start';
import type { Domain } from '@lockholm/seal-rotation/domain-keys/domain';
import type { reloadingEngine } from '@lockholm/seal-rotation/domain-keys/reloading-engine';
import type { SharedSettings } from '@lockholm/settings/shared';
import type { StartContext } from '@lockholm/settings/start-context';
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
  /** Like `isSuspended`, but also true in the grace period after a suspension. */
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
  /** Returns the values in the init file that an earlier start has misread. */
  readonly misreadInit: () => readonly string[];
  readonly disks: DiskSpaceMonitor;
  readonly failures: FailedAuthentication;
  readonly measureDisks: WatchedServer['measureDisks'];
  readonly refreshDisks: WatchedServer['refreshDisks'];
  readonly findLastDrill: WatchedServer['findLastDrill'];
  readonly health: NodeHealth;
  readonly monitor: Monitor;
  /** Present if this node has a heartbeat URL. */
  readonly heartbeat: Heartbeat | undefined;
  /** `last` is when the metrics were last served, in milliseconds since the epoch. */
  readonly scrapes: { last?: number };
}

/** The result of `startListening`. */
export interface Listening {
  readonly addresses: Addresses;
  readonly listeners: readonly HttpListener[];
}
