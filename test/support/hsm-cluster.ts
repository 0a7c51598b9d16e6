/** A cluster of real HSMs with a customer's CA, an administrator and a crypto user, in a temporary folder. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { makePair } from '../../src/base/processes/socket-pair.ts';
import { HsmConnection } from '../../src/keys/hsm/client/connection.ts';
import { unlock } from '../../src/keys/hsm/client/unlock.ts';
import type { HsmState } from '../../src/keys/hsm/protocol/values.ts';
import { type CustomerCa, makeCustomerCa } from './customer-ca.ts';
import { HostedHsm, type HsmPlan } from './hsm-host.ts';
import { waitFor } from './polling.ts';

export const ADMIN = { user: 'admin', password: 'admin-password' };
export const ALICE = { user: 'alice', password: 'alice-password' };

/** All clusters of a test file have the same CA. */
const sharedCa: CustomerCa = makeCustomerCa();

export class TestCluster {
  readonly folder = mkdtempSync(join(tmpdir(), 'lockholm-hsm-'));
  readonly ca: CustomerCa = sharedCa;
  readonly clusterId: string;
  readonly hsms: HostedHsm[] = [];
  readonly connections: HsmConnection[] = [];
  unlockCode = '';

  constructor(clusterId = 'cluster-abcdefghijk') {
    this.clusterId = clusterId;
  }

  /** Creates the first HSM, which is then `uninitialized`. */
  async first(plan: Partial<HsmPlan> = {}): Promise<HostedHsm> {
    const hsm = this.hsm('hsm-first234567', { bootstrap: 'first', ...plan });
    await hsm.start();
    return hsm;
  }

  async initialize(hsm: HostedHsm, ca: CustomerCa = this.ca): Promise<void> {
    const { csr } = await hsm.describe();
    await hsm.asked.call('initialize', { certificate: ca.sign(csr), trustAnchor: ca.certificate });
  }

  /** Creates one active HSM with ADMIN and ALICE. */
  async active(plan: Partial<HsmPlan> = {}): Promise<HostedHsm> {
    const hsm = await this.first(plan);
    await this.initialize(hsm);
    const connection = await this.connect(hsm);
    ({ unlockCode: this.unlockCode } = await connection.call('activate', ADMIN));
    await connection.call('login', { ...ADMIN, alone: false });
    await connection.call('createUser', { ...ALICE, role: 1 });
    connection.close();
    return hsm;
  }

  /** Adds a member that ADMIN approves. Resolves when both are connected. */
  async join(to: HostedHsm, hsmId: string, plan: Partial<HsmPlan> = {}): Promise<HostedHsm> {
    const hsm = this.hsm(hsmId, { bootstrap: 'join', ...plan });
    await hsm.start();
    const { identity } = await hsm.describe();
    const admin = await this.login(to, ADMIN);
    await admin.call('approveMember', { hsmId, identity });
    admin.close();
    await this.pair(to, hsm);
    await this.reaches(hsm, 'active');
    await this.live(to, hsmId);
    return hsm;
  }

  /** Connects the two by a pair of sockets. */
  async pair(server: HostedHsm, dialler: HostedHsm): Promise<void> {
    const [near, far] = await makePair();
    server.send({ type: 'peer', hsmId: dialler.plan.hsmId, server: true }, near);
    dialler.send({ type: 'peer', hsmId: server.plan.hsmId, server: false }, far);
  }

  async connect(hsm: HostedHsm, allowLocked = false): Promise<HsmConnection> {
    const trust = { anchor: this.ca.certificate, clusterId: hsm.plan.clusterId, allowLocked };
    const connection = await HsmConnection.connect({ address: hsm.address, trust });
    this.connections.push(connection);
    return connection;
  }

  async login(hsm: HostedHsm, who = ALICE): Promise<HsmConnection> {
    const connection = await this.connect(hsm);
    await connection.call('login', { ...who, alone: false });
    return connection;
  }

  async unlock(hsm: HostedHsm, code = this.unlockCode): Promise<void> {
    const connection = await this.connect(hsm, true);
    await unlock(connection, code).finally(() => connection.close());
  }

  async reaches(hsm: HostedHsm, state: HsmState): Promise<void> {
    await waitFor(`${hsm.plan.hsmId} is ${state}`, async () => (await hsm.describe()).state === state);
  }

  async live(hsm: HostedHsm, other: string): Promise<void> {
    await waitFor(`${other} is live`, async () => (await hsm.describe()).online.includes(other));
  }

  /** The HSM may be of another cluster. */
  hsm(hsmId: string, plan: Pick<HsmPlan, 'bootstrap'> & Partial<HsmPlan>): HostedHsm {
    const hsm = new HostedHsm({
      hsmId,
      clusterId: this.clusterId,
      folder: join(this.folder, hsmId),
      ...plan,
    });
    this.hsms.push(hsm);
    return hsm;
  }

  async remove(): Promise<void> {
    for (const connection of this.connections) connection.close();
    await Promise.all(this.hsms.map((hsm) => hsm.kill()));
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Returns the error code of a refused call. */
export async function refusal(call: Promise<unknown>): Promise<string> {
  try {
    await call;
  } catch (error) {
    return (error as { code: string }).code;
  }
  return 'done';
}
