/**
 * A connected key store on real rows and engines, whose HSMs are stand-ins. Importing this file starts KMS.
 */

import assert from 'node:assert/strict';
import { after, type TestContext } from 'node:test';
import { HsmConnection } from '../../../src/keys/hsm/client/connection.ts';
import { userRoles } from '../../../src/keys/hsm/protocol/values.ts';
import { StorePool } from '../../../src/kms/key-stores/cloudhsm/pool.ts';
import type { KeyStoreRecord } from '../../../src/kms/model/cloudhsm-key-store.ts';
import type { HsmClusters, HsmMember } from '../../../src/kms/model/hsm-clusters.ts';
import { US_EAST } from '../../support/calls.ts';
import { withFaults } from '../../support/faults.ts';
import { ACCOUNT, startKms } from '../../support/kms.ts';
import { WITHOUT_BACKUPS } from '../../support/without-backups.ts';

const kms = await startKms();
after(() => kms.stop());

export const store: KeyStoreRecord = {
  account: ACCOUNT,
  region: US_EAST,
  id: 'cks-1',
  name: 'vault',
  type: 'AWS_CLOUDHSM',
  created: 0,
  clusterId: 'cluster-1',
  clusterCertificate: '',
  trustAnchor: '',
  state: 'CONNECTED',
  attempt: 'first',
  credential: { state: 'own', since: 0 },
};

export const member = (id: string): HsmMember => ({
  id,
  zone: id,
  address: { host: id, port: 1 },
  serves: true,
});

export const clusterOf = (...hsms: readonly HsmMember[]): HsmClusters => ({
  find: async (_, id) => ({
    id,
    state: 'ACTIVE',
    trustAnchor: undefined,
    clusterCertificateFingerprint: undefined,
    hsms,
    lost: [],
  }),
  ...WITHOUT_BACKUPS,
});

export const { credentials: storedCredentials } = kms.stores;

export const parts = {
  ...kms.stores,
  clusters: clusterOf(member('a'), member('b')),
  credentials: withFaults(storedCredentials, {
    passwords: async () => [['current', 'secret'] as const],
  }),
};

/** Makes each connection to an HSM succeed. `answer` gets its calls, and may leave a login to the default. */
export function answerAsHsms(
  t: TestContext,
  answer: (
    hsmId: string,
    name: string,
    request: { readonly handle?: string; readonly password?: string },
  ) => Promise<object | undefined>,
) {
  const close = t.mock.fn();
  const login = { role: userRoles.indexOf('crypto-user'), session: 1 };
  const connect = t.mock.method(
    HsmConnection,
    'connect',
    async ({ address }: { address: { host: string } }) => ({
      peer: { hsmId: address.host },
      open: true,
      pending: 0,
      call: async (name: string, request: object) => (await answer(address.host, name, request)) ?? login,
      close,
    }),
  );
  return { connect, close };
}

export function openPool(t: TestContext, clusters = parts.clusters, warn = parts.warn): StorePool {
  const passwords = async () => [['current', 'secret'] as const];
  const pool = new StorePool({ store, clusters, passwords, warn, refused: assert.ifError });
  t.after(() => pool.close());
  return pool;
}
