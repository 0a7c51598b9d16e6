/**
 * A running server with HSM clusters, used like a tenant does: through the AWS SDK, a CA, and TLS to the
 * HSMs.
 */
import assert from 'node:assert/strict';
import { connect } from 'node:tls';
import {
  type Backup,
  CloudHSMV2Client,
  type Cluster,
  CreateClusterCommand,
  type CreateClusterCommandInput,
  CreateHsmCommand,
  DeleteHsmCommand,
  DescribeBackupsCommand,
  DescribeClustersCommand,
  type Hsm,
  InitializeClusterCommand,
} from '@aws-sdk/client-cloudhsm-v2';
import * as lockholm from '../../src/base/aws/shapes/lockholm.ts';
import { ApiClient } from '../../src/cli/client/api-client.ts';
import type { Profile } from '../../src/cli/client/api-profile.ts';
import { parseAddress } from '../../src/cli/hsm-client/selection.ts';
import { HsmConnection } from '../../src/keys/hsm/client/connection.ts';
import { unlock } from '../../src/keys/hsm/client/unlock.ts';
import { identityFingerprint } from '../../src/keys/hsm/protocol/chain.ts';
import type { HsmErrorCode } from '../../src/keys/hsm/protocol/errors.ts';
import { ALPN } from '../../src/keys/hsm/protocol/messages.ts';
import { type Reachable, readCredentials } from '../system/clients/environment.ts';
import { type CustomerCa, makeCustomerCa } from './customer-ca.ts';
import { waitFor } from './polling.ts';

export const ADMIN = { user: 'admin', password: 'admin-password' };
export const SUBNETS = ['subnet-0a1b2c3d', 'subnet-4e5f6071'];
export const ZONES = ['us-east-1a', 'us-east-1b'] as const;
export const HSM_PORT = 2223;

export const cloudHsmClient = (server: Reachable): CloudHSMV2Client =>
  new CloudHSMV2Client({
    endpoint: server.endpoint,
    region: 'us-east-1',
    credentials: readCredentials(server.credentialsFile),
  });

/** Members of CreateCluster that replace the defaults here. */
type More = { readonly [K in keyof CreateClusterCommandInput]?: CreateClusterCommandInput[K] | undefined };

export class HsmUser {
  readonly ca: CustomerCa;
  /** To be called after the server was restarted on another port. */
  client: CloudHSMV2Client;
  unlockCode = '';
  /** The server's `--hsm-port`. */
  port = HSM_PORT;
  readonly #connections: HsmConnection[] = [];

  constructor(server: Reachable, ca = makeCustomerCa()) {
    this.ca = ca;
    this.client = cloudHsmClient(server);
  }

  async create(more: More = {}): Promise<string> {
    const input = { HsmType: 'hsm1.medium', SubnetIds: SUBNETS, ...more } as CreateClusterCommandInput;
    const { Cluster: made } = await this.client.send(new CreateClusterCommand(input));
    const id = made?.ClusterId ?? '';
    assert.equal(made?.State, 'CREATE_IN_PROGRESS');
    const state = more.SourceBackupId === undefined ? 'UNINITIALIZED' : 'ACTIVE';
    await this.reaches(id, ({ State }) => State === state);
    return id;
  }

  async cluster(id: string): Promise<Cluster | undefined> {
    const command = new DescribeClustersCommand({ Filters: { clusterIds: [id] } });
    return (await this.client.send(command)).Clusters?.[0];
  }

  async reaches(id: string, is: (cluster: Cluster) => unknown): Promise<Cluster> {
    let last: Cluster | undefined;
    return waitFor(`${is}`, async () => {
      last = await this.cluster(id);
      return last !== undefined && is(last) ? last : undefined;
    }).catch((error: Error) => {
      throw new Error(`${error.message}: ${JSON.stringify(last)}`);
    });
  }

  async hsm(clusterId: string, hsmId: string): Promise<Hsm | undefined> {
    return (await this.cluster(clusterId))?.Hsms?.find(({ HsmId }) => HsmId === hsmId);
  }

  /** Returns HOST:PORT. DescribeClusters shows no port if it is 2223. */
  async addressOf(clusterId: string, hsmId: string): Promise<string> {
    const shown = (await this.hsm(clusterId, hsmId))?.EniIp ?? '';
    return shown.includes(':') ? shown : `${shown}:${this.port}`;
  }

  hsmReaches(clusterId: string, hsmId: string, state: string, message?: RegExp): Promise<Hsm> {
    return this.reaches(clusterId, ({ Hsms = [] }) =>
      Hsms.some(
        ({ HsmId, State, StateMessage = '' }) =>
          HsmId === hsmId && State === state && (message?.test(StateMessage) ?? true),
      ),
    ).then(({ Hsms = [] }) => Hsms.find(({ HsmId }) => HsmId === hsmId) as Hsm);
  }

  /** Creates an HSM without waiting for its state. */
  async createHsm(clusterId: string, zone: string = ZONES[0]): Promise<string> {
    const command = new CreateHsmCommand({ ClusterId: clusterId, AvailabilityZone: zone });
    return (await this.client.send(command)).Hsm?.HsmId ?? '';
  }

  async deleteHsm(clusterId: string, hsmId: string): Promise<void> {
    await this.client.send(new DeleteHsmCommand({ ClusterId: clusterId, HsmId: hsmId }));
    await this.reaches(clusterId, ({ Hsms = [] }) => Hsms.every(({ HsmId }) => HsmId !== hsmId));
  }

  /** Removes an HSM without a last backup. With `erases`, its machine must answer. */
  async markHsmLost(ClusterId: string, HsmId: string, erases: boolean): Promise<void> {
    const { endpoint, region, credentials } = this.client.config;
    const { protocol, hostname, port } = (await endpoint?.()) ?? assert.fail();
    const api = new ApiClient({
      endpoint: new URL(`${protocol}//${hostname}:${port}`),
      region: await region(),
      credentials: await credentials(),
    } as Profile);
    await api.call(lockholm, 'MarkHsmLost', { ClusterId, HsmId, Erase: erases });
    await this.reaches(ClusterId, ({ Hsms = [] }) => Hsms.every((hsm) => hsm.HsmId !== HsmId));
  }

  /** Creates a cluster with one HSM, which waits for its certificate. */
  async withCsr(more: More = {}) {
    const id = await this.create(more);
    const hsm = await this.createHsm(id);
    const cluster = await this.reaches(
      id,
      ({ Certificates, Hsms }) => Certificates?.ClusterCsr !== undefined && Hsms?.[0]?.State === 'ACTIVE',
    );
    return { id, hsm, csr: cluster.Certificates?.ClusterCsr ?? '' };
  }

  async initialized(more: More = {}) {
    const { id, hsm, csr } = await this.withCsr(more);
    const certificates = { SignedCert: this.ca.sign(csr), TrustAnchor: this.ca.certificate };
    await this.client.send(new InitializeClusterCommand({ ClusterId: id, ...certificates }));
    await this.reaches(id, ({ State }) => State === 'INITIALIZED');
    return { id, hsm };
  }

  /** Creates a cluster that ADMIN has activated, and keeps its unlock code. */
  async active(more: More = {}) {
    const made = await this.initialized(more);
    const connection = await this.connect(made.id, made.hsm);
    ({ unlockCode: this.unlockCode } = await connection.call('activate', ADMIN));
    connection.close();
    await this.reaches(made.id, ({ State }) => State === 'ACTIVE');
    return made;
  }

  /** Connects like a client that has only the CA, to the address in DescribeClusters. */
  async connect(clusterId: string, hsmId: string, allowLocked = false): Promise<HsmConnection> {
    const address = parseAddress(await this.addressOf(clusterId, hsmId));
    const trust = { anchor: this.ca.certificate, clusterId, allowLocked };
    const connection = await HsmConnection.connect({ address, trust });
    this.#connections.push(connection);
    return connection;
  }

  async login(clusterId: string, hsmId: string, who = ADMIN): Promise<HsmConnection> {
    const connection = await this.connect(clusterId, hsmId);
    await connection.call('login', { ...who, alone: false });
    return connection;
  }

  async unlock(clusterId: string, hsmId: string): Promise<void> {
    const connection = await this.connect(clusterId, hsmId, true);
    await unlock(connection, this.unlockCode);
    connection.close();
  }

  /** Adds an HSM like an administrator: approves the identity that the joining HSM shows. */
  async join(clusterId: string, member: string, zone: string = ZONES[1]): Promise<string> {
    const joining = await this.createHsm(clusterId, zone);
    await this.hsmReaches(clusterId, joining, 'CREATE_IN_PROGRESS', /member approve/);
    const identity = await identityAt(await this.addressOf(clusterId, joining));
    const admin = await this.login(clusterId, member);
    await admin.call('approveMember', { hsmId: joining, identity });
    admin.close();
    await this.hsmReaches(clusterId, joining, 'ACTIVE');
    return joining;
  }

  async backups(clusterId: string): Promise<readonly Backup[]> {
    const command = new DescribeBackupsCommand({ Filters: { clusterIds: [clusterId] } });
    return (await this.client.send(command)).Backups ?? [];
  }

  readyBackups(clusterId: string, count: number): Promise<readonly Backup[]> {
    return waitFor(`${count} backups`, async () => {
      const found = (await this.backups(clusterId)).filter(({ BackupState }) => BackupState === 'READY');
      return found.length >= count ? found : undefined;
    });
  }

  close(): void {
    for (const connection of this.#connections) connection.close();
    this.client.destroy();
  }
}

/** The HSM's public key, as the operator of its machine sees it. */
async function identityAt(shown: string): Promise<Uint8Array> {
  const socket = connect({
    ...parseAddress(shown),
    rejectUnauthorized: false,
    ALPNProtocols: [ALPN],
  });
  await new Promise((resolve, reject) => socket.once('secureConnect', resolve).once('error', reject));
  const key = socket.getPeerX509Certificate()?.publicKey.export({ type: 'spki', format: 'der' });
  socket.destroy();
  return key ?? Buffer.alloc(0);
}

/** Without a certificate the identity must be compared. */
export async function connectByIdentity(shown: string): Promise<HsmConnection> {
  const identity = identityFingerprint(await identityAt(shown));
  return HsmConnection.connect({ address: parseAddress(shown), trust: { identity } });
}

export const refusedWith = (code: HsmErrorCode) => (error: unknown) =>
  (error as { code?: string }).code === code;
