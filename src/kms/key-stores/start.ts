/**
 * Sets up custom key stores when KMS starts: the HSM connections, the XKS proxy client and the background
 * jobs.
 */

import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import { handlersOf } from '@lockholm/platform/service/jobs';
import type { Kms } from '../dependencies.ts';
import { KeyStores } from '../model/key-store-lookup.ts';
import { type StoreJobs, timers } from '../model/timers.ts';
import { hsmBackend } from './cloudhsm/backend.ts';
import { connectStore, markPasswordRefused } from './cloudhsm/connect.ts';
import { Connections } from './cloudhsm/connections.ts';
import { Credentials } from './cloudhsm/credentials.ts';
import { disconnectStore } from './cloudhsm/disconnect.ts';
import { dropOrphan } from './cloudhsm/erase-key.ts';
import { connectionFailure } from './cloudhsm/failures.ts';
import { rotatePassword } from './cloudhsm/rotate-password.ts';
import type { StoreParts } from './cloudhsm/stores.ts';
import { XksProxies } from './external/proxies.ts';
import type { Network } from './external/transport.ts';

export interface KeyStoreParts extends Pick<StoreParts, 'rows' | 'events' | 'clusters' | 'clock' | 'warn'> {
  readonly engine: Engine;
  readonly network: Network;
}

/** Creates the dependencies of key store operations, and the KMS backend for keys held in HSMs. */
export function bindKeyStores({ rows, engine, clusters, warn, network, ...parts }: KeyStoreParts) {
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
    timers,
    warn,
  };
  connections.refused = (store, refusal) => markPasswordRefused(store, connectionFailure([refusal]), stores);
  const proxies = new XksProxies({ engine, network, clock: parts.clock, warn });
  return { keyStores, stores, proxies, backend: hsmBackend({ connections, credentials, warn }) };
}
export type BoundKeyStores = ReturnType<typeof bindKeyStores>;

/** Returns the handlers, by job kind, for the jobs of key stores. */
export const keyStoreJobs = (parts: StoreParts, { keys }: Kms) =>
  handlersOf<StoreJobs>({
    'connect-key-store': {
      destructive: false,
      run: (job) => ('replaces' in job ? rotatePassword(job, parts) : connectStore(job, parts)),
    },
    // A `destructive` job cannot be undone, and so is held back after a jump of the system clock. This job
    // need not wait, because a request triggers the disconnect, and not a date.
    'disconnect-key-store': { destructive: false, run: (job) => disconnectStore(job, parts) },
    // Not destructive: the job deletes only an HSM key whose KMS key does not exist.
    'drop-orphan-key': { destructive: false, run: (job) => dropOrphan(job, keys, parts) },
  });
