/** Connects custom key stores with clusters, engine, database, journal and jobs. */
import type { Clock } from '../../../core/clock.ts';
import type { Engine } from '../../../engine/protocol/messages.ts';
import { type JobHandler, type JobRequest, schedule } from '../../../platform/database/job-runner.ts';
import type { Rows, RowsChange } from '../../../platform/database/rows-contract.ts';
import { accountRegionOf } from '../../../platform/service/job-account-region.ts';
import type { ServiceEvents } from '../events.ts';
import type { HsmClusters } from '../hsm-clusters.ts';
import type { KeyStoreRecord } from '../key-store.ts';
import { KeyStores } from '../key-stores.ts';
import type { Kms } from '../kms.ts';
import type { AttemptTimer, OrphanTimer, StoreTimer, Timers } from '../timers.ts';
import { hsmBackend } from './cloudhsm/backend.ts';
import { connectStore, markPasswordRefused } from './cloudhsm/connect.ts';
import { Connections } from './cloudhsm/connections.ts';
import { Credentials } from './cloudhsm/credentials.ts';
import { disconnectStore } from './cloudhsm/disconnect.ts';
import { dropOrphan } from './cloudhsm/erase-key.ts';
import type { Warn } from './cloudhsm/pool.ts';
import type { StoreParts } from './cloudhsm/stores.ts';

export interface KeyStoreParts {
  readonly rows: Rows;
  readonly engine: Engine;
  readonly events: ServiceEvents;
  readonly clusters: HsmClusters;
  readonly clock: Clock;
  readonly warn: Warn;
  readonly erase: () => Promise<void>;
}

const CONNECT = 'connect-key-store';
const DISCONNECT = 'disconnect-key-store';
const DROP_ORPHAN = 'drop-orphan-key';

export type StoreTimers = Pick<Timers, 'connectAt' | 'disconnectAt' | 'dropOrphanAt'>;

export const storeTimers: StoreTimers = {
  connectAt: (store, due) => timer(CONNECT, store, due, { attempt: store.attempt }),
  disconnectAt: (store, due) => timer(DISCONNECT, store, due, { attempt: store.attempt }),
  dropOrphanAt: (store, keyId, due) => timer(DROP_ORPHAN, store, due, { keyId }),
};

function timer(
  kind: string,
  { account, region, id }: KeyStoreRecord,
  due: number,
  more: Readonly<Record<string, string>>,
): RowsChange {
  return schedule({ id, kind, due, payload: { account, region, storeId: id, ...more } });
}

/** Creates the dependencies of key store operations, and the KMS backend for keys held in HSMs. */
export function bindKeyStores({ rows, engine, clusters, warn, ...parts }: KeyStoreParts) {
  const keyStores = new KeyStores(rows);
  const credentials = new Credentials(rows, engine, parts.clock);
  const connections = new Connections({ keyStores, clusters, credentials, warn });
  const stores: StoreParts = {
    ...parts,
    rows,
    keyStores,
    clusters,
    credentials,
    connections,
    timers: storeTimers,
    warn,
  };
  connections.refused = (store, refusal) => markPasswordRefused(store, refusal, stores);
  return { keyStores, stores, backend: hsmBackend({ connections, credentials, warn }) };
}
export type BoundKeyStores = ReturnType<typeof bindKeyStores>;

/** Returns the handlers, by job kind, for the jobs that `storeTimers` schedules. */
export const keyStoreJobs = (parts: StoreParts, { keys }: Kms): Readonly<Record<string, JobHandler>> => ({
  [CONNECT]: { destructive: false, run: (job) => connectStore(attemptOf(job), parts) },
  // Not marked destructive: a request triggers the disconnect, so it does not depend on the clock.
  [DISCONNECT]: { destructive: false, run: (job) => disconnectStore(attemptOf(job), parts) },
  // Not destructive: the key was never used.
  [DROP_ORPHAN]: { destructive: false, run: (job) => dropOrphan(orphanOf(job), keys, parts) },
});

const storeOf = (job: JobRequest): StoreTimer => ({
  ...accountRegionOf(job),
  storeId: String(job.payload.storeId),
});
const attemptOf = (job: JobRequest): AttemptTimer => ({
  ...storeOf(job),
  attempt: String(job.payload.attempt),
});
const orphanOf = (job: JobRequest): OrphanTimer => ({ ...storeOf(job), keyId: String(job.payload.keyId) });
