/**
 * Defines the dependencies that every CloudHSM v2 operation receives, and the helper that declares an
 * operation.
 */

import type { Call } from '@lockholm/base/aws/call';
import type * as model from '@lockholm/base/aws/shapes/cloudhsmv2';
import type { Clock } from '@lockholm/base/clock';
import type { Region } from '@lockholm/base/ids';
import type { Device } from '@lockholm/keys/hsm-host/devices';
import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import type { KeyStores } from '@lockholm/kms';
import type { Ledger } from '@lockholm/platform/api/ledger';
import type { Authorizer } from '@lockholm/platform/auth/authorizer';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { operationsOf } from '@lockholm/platform/service/operation';
import type { BackupView } from '@lockholm/platform/service/platform';
import type { Images } from './images/image-tracker.ts';
import type { Reverts } from './images/reverts.ts';
import type { StoredLists } from './key-lists/stored-lists.ts';
import type { ClusterEvents } from './model/audit-events.ts';
import type { Backups } from './model/backup-lookup.ts';
import type { Clusters } from './model/cluster-lookup.ts';
import type { ClusterTimers } from './model/timers.ts';

export type CloudHsmCall = Call<RowsChange>;

interface HsmNetwork {
  /** The first two octets of HSM addresses, such as `127.96`. */
  readonly prefix: string;
  readonly port: number;
}

export interface CloudHsm {
  readonly rows: Rows;
  /** The accounting of storage use, which provides each account's storage limit. */
  readonly ledger: Pick<Ledger, 'storageLimit'>;
  readonly clusters: Clusters;
  readonly backups: Backups;
  /**
   * The backups of the whole server, which contain the files of HSM backups that are stored on the server's
   * machine.
   */
  readonly serverBackups: Pick<BackupView, 'keptPeriods'>;
  readonly isSuspendedByOperator: BackupView['isSuspendedByOperator'];
  /** The connections to the HSM hosts, which are the processes that run HSMs. */
  readonly host: HsmHosts;
  /** The clusters' images in the server's backup. */
  readonly images: Images;
  readonly reverts: Reverts;
  /** The key lists of backups and images. */
  readonly lists: StoredLists;
  /** The custom key stores of KMS, whose keys must not be lost. */
  readonly keyStores: KeyStores;
  readonly events: ClusterEvents;
  /** Schedules background jobs. */
  readonly timers: ClusterTimers;
  readonly clock: Clock;
  readonly network: HsmNetwork;
  readonly authorizer: Authorizer;
  /** Whether the server is configured to serve the Region. */
  serves(region: Region): boolean;
  /** Returns the hardware HSMs that are attached to the server's own machine. */
  devices(): readonly Device[];
  /** Returns the networks in which tenants may run their own HSM machines. */
  allowList(): readonly string[];
  /** Makes the HSMs match the cluster's row, in the background. Call it with the row id after each change. */
  reconcile(cluster: string): void;
}

export const operation = operationsOf<typeof model, CloudHsm>();
