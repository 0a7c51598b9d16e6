/**
 * The dependencies of the jobs that connect, disconnect and clean up CloudHSM key stores. `bindKeyStores` in
 * ../start.ts creates them.
 */
import type { Clock } from '@lockholm/base/clock';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { ServiceEvents } from '../../model/audit-events.ts';
import type { HsmClusters } from '../../model/hsm-clusters.ts';
import type { KeyStores } from '../../model/key-store-lookup.ts';
import type { Timers } from '../../model/timers.ts';
import type { Connections } from './connections.ts';
import type { Credentials } from './credentials.ts';
import type { Warn } from './pool.ts';

export interface StoreParts {
  readonly rows: Rows;
  readonly keyStores: KeyStores;
  readonly clusters: HsmClusters;
  readonly credentials: Credentials;
  readonly connections: Connections;
  readonly events: ServiceEvents;
  readonly timers: Pick<
    Timers,
    'connectAt' | 'rotatePasswordAt' | 'disconnectAt' | 'dropOrphanAt' | 'eraseAt'
  >;
  readonly clock: Clock;
  readonly warn: Warn;
}
