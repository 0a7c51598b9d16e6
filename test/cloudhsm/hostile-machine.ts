/** The CloudHSM service with a machine whose answers a test chooses. */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import type { TestContext } from 'node:test';
import { makePair } from '../../src/base/processes/socket-pair.ts';
import { type Handlers, routesOf } from '../../src/base/wire/link.ts';
import { recordExports } from '../../src/cloudhsm/lifecycle/exports.ts';
import { clusterRowId } from '../../src/cloudhsm/model/cluster.ts';
import { bindCloudHsm } from '../../src/cloudhsm/start.ts';
import { hsmCertificate, newKey, signingRequest, signWith } from '../../src/keys/hsm/certificates.ts';
import { HsmLink } from '../../src/keys/hsm/protocol/link.ts';
import { encodeReceipt, RECEIPT_PREFIX } from '../../src/keys/hsm/protocol/receipts.ts';
import { hsmStates, modes } from '../../src/keys/hsm/protocol/values.ts';
import { HostClient } from '../../src/keys/hsm-host/client.ts';
import { HsmHosts } from '../../src/keys/hsm-host/hosts.ts';
import { type HsmStatus, toApiProcess, toHost } from '../../src/keys/hsm-host/messages.ts';
import { exportedKeysOf } from '../../src/kms/model/export-receipts.ts';
import { KeyStores } from '../../src/kms/model/key-store-lookup.ts';
import { Ledger } from '../../src/platform/api/ledger.ts';
import type { Journal } from '../../src/platform/audit/contract.ts';
import { createEncoder } from '../../src/platform/audit/event.ts';
import { ownerAuthorizer } from '../../src/platform/auth/authorizer.ts';
import { Leadership } from '../../src/platform/database/leader.ts';
import { RowSpace } from '../../src/platform/database/row-space.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { serviceEvents } from '../../src/platform/service/events.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';
import { temporaryStore } from '../platform/database/temporary.ts';
import { PLACE } from '../support/cloudhsm-parts.ts';
import { makeCustomerCa } from '../support/customer-ca.ts';
import { waitFor } from '../support/polling.ts';
import { overwriteRow } from '../support/rows.ts';

export const clusterId = 'cluster-aaaaaaaaaaa';
export const hsmId = 'hsm-aaaaaaaaaaa';
export const SECOND = 'hsm-bbbbbbbbbbb';
const MACHINE = 'machine_own';
const ca = makeCustomerCa();
const clusterKey = newKey();
const hsmKey = newKey();
const clusterCertificate = ca.sign(signingRequest(clusterKey, clusterId));
export const certificateIn = (id: string) =>
  hsmCertificate(hsmKey, { clusterId: id, hsmId }, 'active', clusterKey, clusterCertificate);
const ownCertificate = certificateIn(clusterId);
const initialization = { clusterCertificate, trustAnchor: ca.certificate };
const ACTIVE: HsmStatus = {
  ...initialization,
  hsmId,
  running: true,
  activated: true,
  state: hsmStates.indexOf('active'),
  mode: modes.indexOf('manual'),
  problem: '',
  reason: '',
  csr: '',
  certificate: '',
  deviceProblem: '',
  identity: Buffer.alloc(0),
  changes: 0,
  saved: 0,
  users: 0,
  keys: 0,
  exports: 0,
  fileBytes: 0,
  members: [],
  online: [],
  unreached: [],
};

export const hex = (size: number): string => randomBytes(size).toString('hex');
export const unwrappedKey = () => ({ handle: hex(8), lineage: hex(16), created: 1, origin: 1 });
export const statementOf = (change = {}): string =>
  JSON.stringify({
    ...unwrappedKey(),
    type: 'export',
    clusterId,
    hsmId,
    origin: 'generated',
    time: 1,
    wrapped: hex(32),
    ...change,
  });
export function signed(statement = statementOf(), certificate = ownCertificate) {
  const signature = signWith(hsmKey)(Buffer.from(RECEIPT_PREFIX + statement));
  return {
    id: `${hex(8)}/${hex(32)}`,
    receipt: encodeReceipt({ statement, certificate, clusterCertificate, signature }),
  };
}

export type Answers = Partial<Handlers<typeof toHost>>;
export const listing = (
  exports: readonly ReturnType<typeof signed>[],
  keys: readonly ReturnType<typeof unwrappedKey>[] = [],
): Answers => ({
  exports: ({ after }) => ({ exports: after === '' ? exports : [] }),
  unwrapped: ({ after }) => ({ keys: after === '' ? keys : [] }),
});

/** Stops the clock of `performance.now()`. Returns a function that advances it. */
export function stopTime(t: TestContext): (ms: number) => void {
  let now = performance.now();
  t.mock.method(performance, 'now', () => now);
  return (ms) => {
    now += ms;
  };
}

/** Starts the service with an active cluster on a machine that gives these answers. */
export async function start(t: TestContext, answers: Answers = {}, hsmIds = [hsmId], machine = MACHINE) {
  const { store, destroy } = await temporaryStore();
  const rows = await openRows(store, new HmacAuthenticator());
  const disk = { bytes: 2 ** 30, files: 1000, total: 2 ** 30 };
  const space = new RowSpace({ free: () => ({ ...disk }), reusable: async () => 0 });
  const ledger = new Ledger({ store, rows, space, hasContentOnDisk: true, ownerOf: () => undefined });
  const append = t.mock.fn();
  const warn = t.mock.fn();
  const common = { rows, ledger, clock: Date, journal: { append } as unknown as Journal };
  const client = new HostClient({
    requestPair: () => undefined,
    machine: 'own',
    added: { id: machine, port: 1 },
  });
  const { cloudHsm: parts, reconciler } = bindCloudHsm({
    backup: { keptPeriods: async () => [], isSuspendedByOperator: () => false },
    ...common,
    events: serviceEvents('cloudhsm.amazonaws.com', { ...common, encodeEvent: createEncoder('test') }),
    host: new HsmHosts([client]),
    keyStores: new KeyStores(rows),
    authorizer: ownerAuthorizer,
    settings: { hsmNetwork: '127.97', hsmPort: 2223, regions: [] },
    log: { warn, error: warn },
  });
  await overwriteRow(rows, 'hsm-cluster', clusterRowId(PLACE, clusterId), {
    ...PLACE,
    id: clusterId,
    family: clusterId,
    state: 'ACTIVE',
    start: 'manual',
    tags: [],
    retentionDays: 7,
    elsewhere: machine,
    machines: [{ id: machine, names: ['own'], since: 0 }],
    initialization,
    hsms: hsmIds.map((id) => ({ id, state: 'ACTIVE', beginning: 'first', address: `${machine}:2224` })),
  });
  const done = () => ({});
  const usual = {
    identify: () => ({ machine: 'm' }),
    backupTarget: () => ({ kind: 0, recipient: '' }),
    claim: done,
    run: done,
    report: done,
    exportsRecorded: done,
  };
  const routes = routesOf(toHost, { ...usual, ...listing([]), ...answers } as Handlers<typeof toHost>);
  const [near, far] = await makePair();
  const link = new HsmLink(far, toApiProcess, { routes, pauseWhenBlocked: false });
  client.attach(near);
  t.after(async () => {
    link.close();
    await reconciler.stop();
    await destroy();
  });
  await waitFor('the machine', async () => client.machineId);
  const report = (change: Partial<HsmStatus> = {}) => link.call('status', { ...ACTIVE, ...change });
  for (const id of hsmIds) {
    parts.host.follow(id, { ...PLACE, machine });
    await report({ hsmId: id });
  }
  const stored = async () => (await parts.clusters.get(PLACE, clusterId)) ?? assert.fail('no cluster');
  return {
    parts,
    reconciler,
    disk,
    report,
    stored,
    warn,
    commits: () => append.mock.callCount(),
    lead: () => Leadership.sole().whileLeading((term) => reconciler.lead(term)),
    record: async (deadline?: number) => recordExports((await stored()).value, parts, deadline),
    recorded: async () => (await exportedKeysOf(rows, PLACE.account)).length,
    putBackup: (id: string, state: string, account: string = PLACE.account) =>
      overwriteRow(rows, 'hsm-backup', `${account}/${PLACE.region}/${id}`, {
        ...PLACE,
        account,
        id,
        clusterId,
        state,
        created: 0,
        elsewhere: machine,
        machines: [machine],
      }),
  };
}
