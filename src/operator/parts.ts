/** The parts of the server that the operator's operations use. */

import type { ServerTree } from '@lockholm/audit-tree/tree/tree';
import type { BackupStatus } from '@lockholm/backup';
import type { IssuerFile } from '@lockholm/base/aws/issuers';
import type { Clock } from '@lockholm/base/clock';
import type { DiskSpace } from '@lockholm/base/files/disk-gauge';
import type { FreeSpace } from '@lockholm/base/files/disk-space';
import type { HsmStatus } from '@lockholm/cloudhsm';
import type { Declared } from '@lockholm/custody-report/sources/server';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import type { CallSeal } from '@lockholm/keys/seal/state';
import type { Ledger } from '@lockholm/platform/api/ledger';
import type { Journal } from '@lockholm/platform/audit/contract';
import type { Store } from '@lockholm/platform/database/contract';
import type { ApiProcessRows } from '@lockholm/platform/database/rows-contract';
import type { Tables } from '@lockholm/platform/database/table';
import type { ClockGuard } from '@lockholm/platform/jobs/clock-guard';
import type { Election } from '@lockholm/platform/jobs/election';
import type { JobRunner } from '@lockholm/platform/jobs/job-runner';
import type { Problem } from '@lockholm/platform/service/problems';
import type { Settings } from '@lockholm/settings/settings';
import type { GateParts } from './custodians/gate.ts';
import type { EngineState } from './engine-watch.ts';
import type { WatchedServer } from './problems.ts';
import type { SandboxStatus } from './sandbox.ts';
import type { TrustEntry } from './tls/trust-list.ts';

export interface OperatorParts extends GateParts {
  readonly rows: ApiProcessRows;
  readonly store: Pick<Store, 'usage' | 'readSnapshot' | 'get' | 'position' | 'eraseAll' | 'verify'>;
  /** The totals of what each account stores. */
  readonly ledger: Pick<Ledger, 'blocks'>;
  readonly tables: Tables;
  readonly engine: Engine;
  readonly clock: Clock;
  /** The audit log. */
  readonly journal: Pick<Journal, 'size' | 'lastTime' | 'catchUp'>;
  /** How many entries were missing from the end of the audit log at startup, according to the database. */
  readonly missingEntries: number;
  /** The audit log's Merkle tree. */
  readonly tree: Pick<ServerTree, 'status' | 'beforeAction' | 'confirmed'>;
  readonly server: ServerFacts;
  readonly backup: () => Promise<BackupStatus>;
  readonly engines: () => readonly EngineState[];
  readonly hsms: () => Promise<HsmStatus>;
  readonly jobs: Pick<JobRunner, 'status'>;
  /** Detects jumps of the clock. */
  readonly clockGuard: Pick<ClockGuard, 'acknowledgeClock' | 'trustedTime' | 'unconfirmedMs'>;
}

export type AccessSettings = Pick<
  Settings,
  | 'dev'
  | 'anonymousRequests'
  | 'trustedProxies'
  | 'adminListen'
  | 'signIn'
  | 'signInClient'
  | 'signInAccount'
  | 'signInClaim'
>;

export interface ServerFacts {
  readonly version: string;
  /** The process to signal in order to stop the server. */
  readonly processId: number;
  /** The absolute path of the configuration file that a reload reads. */
  readonly settingsFile: string;
  /** Milliseconds since the epoch. */
  readonly started: number;
  /** Returns the URL that clients use. It is available once the server is listening. */
  readonly endpoint: () => string;
  /**
   * Returns the URL for other machines, or `given`, and the CA that clients must trust there:
   * tls/remote-endpoint.ts.
   */
  readonly remoteEndpoint: (given?: string) => Promise<{ readonly endpoint: string; readonly ca?: string }>;
  /** The default Region in generated client profiles. */
  readonly region: string;
  readonly data: string;
  readonly seal: CallSeal;
  /** Returns what the operator has declared for the custody report, such as who hosts the server. */
  readonly facts: () => readonly Declared[];
  /** The items of `web-identity-keys` that are in force. */
  readonly issuerFiles: () => readonly IssuerFile[];
  /** Returns the access settings that are in force. */
  readonly access?: () => AccessSettings;
  readonly sandbox?: () => Promise<SandboxStatus>;
  /** The URL of metrics and probes, if they are served. */
  readonly adminEndpoint: string | undefined;
  /** `last` is when the metrics were last served, in milliseconds since the epoch. */
  readonly scrapes?: { readonly last?: number };
  /** Present if this node has a heartbeat URL. `problem` is why its last call failed. */
  readonly heartbeat?: { readonly problem: string | undefined } | undefined;
  /** The URL and endpoint of the bucket that has the content of objects, if any. */
  readonly objectBucket?: string;
  /** Present on a node of a high-availability cluster. */
  readonly node?: { readonly name: string; readonly election: Pick<Election, 'readMembership'> } | undefined;
  /** Present on a node. `name` is the URL without its password. */
  readonly database?:
    | {
        readonly name: string;
        readonly space: { readonly free: FreeSpace };
        readonly verifiesChecksums: () => Promise<boolean>;
      }
    | undefined;
  /** Returns everything that needs the operator now. */
  readonly problems: () => Promise<readonly Problem[]>;
  readonly certificates: () => readonly TrustEntry[];
  readonly measureDisks: () => readonly DiskSpace[];
  readonly findLastDrill: WatchedServer['findLastDrill'];
  /** Describes a disk that is full, or too full for uploads. */
  readonly diskProblem: () => string | undefined;
  /** Describes the calls that are being throttled to save space in the audit log. */
  readonly throttling: () => string | undefined;
}
