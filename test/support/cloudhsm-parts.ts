/**
 * CloudHSM with real engines, store, journal, host and HSMs. Everything except engines and HSMs runs in this
 * process. Tests call it through the pipeline, with a clock that they can advance.
 */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type AccountRegion, assertDefined, parseRegion } from '../../src/base/ids.ts';
import { JsonLog } from '../../src/base/log.ts';
import { makePair } from '../../src/base/processes/socket-pair.ts';
import type { CloudHsm } from '../../src/cloudhsm/dependencies.ts';
import { cloudHsmService } from '../../src/cloudhsm/index.ts';
import { bindCloudHsm, cloudHsmJobs } from '../../src/cloudhsm/start.ts';
import { HsmConnection } from '../../src/keys/hsm/client/connection.ts';
import { HostClient } from '../../src/keys/hsm-host/client.ts';
import { Host } from '../../src/keys/hsm-host/host.ts';
import { HsmHosts } from '../../src/keys/hsm-host/hosts.ts';
import { KeyStores } from '../../src/kms/model/key-store-lookup.ts';
import { Pipeline } from '../../src/platform/api/pipeline.ts';
import { bindOperations } from '../../src/platform/api/services.ts';
import { createEncoder } from '../../src/platform/audit/event.ts';
import { ownerAuthorizer } from '../../src/platform/auth/authorizer.ts';
import type { Store } from '../../src/platform/database/contract.ts';
import { engineAuthenticator } from '../../src/platform/database/engine-authenticator.ts';
import { Leadership } from '../../src/platform/database/leader.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import type { ApiProcessRows } from '../../src/platform/database/rows-contract.ts';
import { ClockGuard } from '../../src/platform/jobs/clock-guard.ts';
import { JobRunner } from '../../src/platform/jobs/job-runner.ts';
import { buildService } from '../../src/platform/service/build.ts';
import { serviceEvents } from '../../src/platform/service/events.ts';
import { ADMIN, HSM_PORT, SUBNETS, ZONES } from './cloudhsm.ts';
import type { CustomerCa } from './customer-ca.ts';
import { startEngines } from './engines.ts';
import { openJournal } from './journal.ts';
import { ACCOUNT, root } from './kms.ts';
import { waitFor } from './polling.ts';
import { openTestStore } from './store-threads.ts';

const REGION = assertDefined(parseRegion('us-east-1'), 'Region');
export const PLACE: AccountRegion = { account: ACCOUNT, region: REGION };

export interface TestCloudHsm {
  readonly parts: CloudHsm;
  readonly data: string;
  readonly store: Store;
  readonly rows: ApiProcessRows;
  /** The clock of the machine, and `ahead` milliseconds more. */
  readonly clock: { ahead: number; now(): number };
  // biome-ignore lint/suspicious/noExplicitAny: outputs are looked at member by member
  call(operation: string, input?: object): Promise<any>;
  /** Runs the jobs that are due. */
  runJobs(): Promise<JobRunner>;
  /** Names of the events, oldest first. */
  events(): Promise<readonly string[]>;
  stop(): Promise<void>;
}

export async function startCloudHsm(): Promise<TestCloudHsm> {
  const data = await mkdtemp(join(tmpdir(), 'lockholm-hsm-parts-'));
  const engines = await startEngines();
  const clock = { ahead: 0, now: () => Date.now() + clock.ahead };
  const store = await openTestStore(join(data, 'lockholm.db'));
  const rows = await openRows(store, engineAuthenticator(engines.engine));
  const journal = await openJournal(join(data, 'journal'), { node: 'test', clock, isLazy: true });
  const encodeEvent = createEncoder('test');
  const common = { rows, journal, encodeEvent, clock };

  const secret = randomBytes(32);
  const host = new Host({
    data,
    log: () => undefined,
    requestSecret: (hsmId) => void giveSecret(hsmId),
  });
  async function giveSecret(hsmId: string): Promise<void> {
    const [given, kept] = await makePair();
    kept.end(secret);
    await once(kept, 'finish');
    host.hsm(hsmId)?.start(given);
  }
  const client: HostClient = new HostClient({
    requestPair: async () => {
      const [near, far] = await makePair();
      host.attach(near);
      client.attach(far);
    },
  });
  const hosts = new HsmHosts([client]);
  hosts.open('test');
  const settings = { hsmNetwork: '127.97', hsmPort: 2223, regions: [] };
  const warn = (event: string, facts?: object) => process.stderr.write(`${event} ${JSON.stringify(facts)}\n`);
  const { cloudHsm, reconciler } = bindCloudHsm({
    backup: { keptPeriods: async () => [], isSuspendedByOperator: () => false },
    ...common,
    events: serviceEvents('cloudhsm.amazonaws.com', common),
    ledger: { storageLimit: async () => ({ bytes: Number.POSITIVE_INFINITY, isReached: false }) },
    host: hosts,
    keyStores: new KeyStores(rows),
    authorizer: ownerAuthorizer,
    settings,
    log: { warn, error: warn },
  });
  Leadership.sole().whileLeading((term) => reconciler.lead(term));
  const log = new JsonLog('error', (line) => process.stderr.write(line));
  const pipeline = new Pipeline({
    ...common,
    authorizer: ownerAuthorizer,
    log,
    clientOf: ({ sourceIp }) => ({ sourceIp, tlsVersion: undefined }),
  });
  const bound = new Map(
    bindOperations(buildService(cloudHsmService, cloudHsm)).map((each) => [each.operation.name, each]),
  );
  const guard = new ClockGuard({ rows, lastTime: () => journal.lastTime });
  return {
    parts: cloudHsm,
    data,
    store,
    rows,
    clock,
    call: (operation, input = {}) =>
      pipeline.invoke({
        bound: assertDefined(bound.get(operation), 'operation'),
        caller: root(ACCOUNT),
        region: REGION,
        input: input as Record<string, unknown>,
      }),
    async runJobs() {
      const options = { rows, clock, guard, owner: 'test', log: warn };
      const runner = new JobRunner({ ...options, handlers: cloudHsmJobs(cloudHsm) });
      await runner.poll();
      await runner.idle();
      await runner.stop();
      return runner;
    },
    async events() {
      const names: string[] = [];
      for await (const { envelope } of journal.read(0))
        names.push(JSON.parse(Buffer.from(envelope).toString()).name);
      return names;
    },
    async stop() {
      await reconciler.stop();
      client.close();
      await host.stop();
      await journal.close();
      await store.close();
      await engines.stop();
      await rm(data, { recursive: true, force: true });
    },
  };
}

/** Creates a cluster with one HSM, activated by ADMIN. */
export async function activeCluster(
  { call, runJobs }: TestCloudHsm,
  ca: CustomerCa,
  more: object = {},
): Promise<{ readonly id: string; readonly connect: () => Promise<HsmConnection> }> {
  const input = { HsmType: 'hsm1.medium', SubnetIds: SUBNETS, ...more };
  const id = (await call('CreateCluster', input)).Cluster.ClusterId;
  const cluster = async () => (await call('DescribeClusters', { Filters: { clusterIds: [id] } })).Clusters[0];
  await runJobs();
  await call('CreateHsm', { ClusterId: id, AvailabilityZone: ZONES[0] });
  const csr = await waitFor('a request', async () => (await cluster()).Certificates.ClusterCsr);
  await waitFor('an HSM', async () => ((await cluster()).Hsms[0].State === 'ACTIVE' ? true : undefined));
  const certificates = { SignedCert: ca.sign(csr), TrustAnchor: ca.certificate };
  await call('InitializeCluster', { ClusterId: id, ...certificates });
  await runJobs();
  const { State, Hsms } = await cluster();
  assert.equal(State, 'INITIALIZED');
  const address = { host: Hsms[0].EniIp, port: HSM_PORT };
  const trust = { anchor: ca.certificate, clusterId: id, allowLocked: false };
  const connect = () => HsmConnection.connect({ address, trust });
  const connection = await connect();
  await connection.call('activate', ADMIN);
  connection.close();
  await waitFor('activation', async () => ((await cluster()).State === 'ACTIVE' ? true : undefined));
  return { id, connect };
}
