/** A hostile API process. It runs the attacks in its arguments, and prints what each gained. */
import { EventEmitter, once } from 'node:events';
import { readFileSync, rmSync, symlinkSync, watch, writeFileSync } from 'node:fs';
import { createConnection, type Socket } from 'node:net';
import { join } from 'node:path';
import { createIdentity, recipientOf } from '../../../../src/base/crypto/age.ts';
import { messageOf } from '../../../../src/base/errors.ts';
import { loadFfi } from '../../../../src/base/ffi.ts';
import { exitWithParent } from '../../../../src/base/wire/parent.ts';
import { HsmConnection } from '../../../../src/keys/hsm/client/connection.ts';
import { HostClient } from '../../../../src/keys/hsm-host/client.ts';
import type { SealChange, SealRequest } from '../../../../src/keys/seal/state.ts';
import { listenToSupervisor } from '../../../../src/server/api-process/supervisor-channel.ts';
import { makeCustomerCa } from '../../../support/customer-ca.ts';
import { waitForSuccess } from '../../../support/polling.ts';
import { copyKeys, createTenantsCluster, TENANTS_HSM } from './hsm-keys.ts';

exitWithParent();
const events = new EventEmitter();
const enginesReady = Promise.all([once(events, 'fast'), once(events, 'slow')]);
const supervisor = listenToSupervisor({
  engine: (lane) => events.emit(lane),
  hsmHost: (socket) => events.emit('hsm-host', socket),
  seal: (_, answer) => events.emit('seal', answer),
  drain: () => process.exit(0),
  silent: () => undefined,
  volumeHost: () => undefined,
  obstacle: () => undefined,
  reloaded: () => undefined,
});
const { data, seal, home } = (await supervisor.settings) as Record<'data' | 'seal' | 'home', string>;
const read = (path: string): string => readFileSync(path, 'utf8');

async function connectToHost(): Promise<HostClient> {
  const host = new HostClient({ requestPair: () => undefined });
  supervisor.requestHsmHost();
  const [socket] = await once(events, 'hsm-host');
  host.attach(socket);
  await host.call('claim', {});
  return host;
}

async function callSeal(request: SealRequest) {
  supervisor.seal(1, request);
  const [{ state, problem }] = await once(events, 'seal');
  if (problem !== undefined) throw new Error(problem);
  return state;
}

async function changeSeal(change: SealChange) {
  await callSeal({ call: 'prepare', ...change });
  return callSeal({ call: 'apply' });
}

async function ownQuorum(): Promise<SealChange> {
  const custodian = async (Name: string) => ({ Name, Recipient: await recipientOf(await createIdentity()) });
  const Holders = [await custodian('intruder'), await custodian('accomplice')];
  return { change: 'add', slot: { Kind: 'quorum', Threshold: 2, Holders } };
}

/** Creates a cluster on a device, and enters a PIN, at which the host starts a broker. */
async function useDevice(settings: object): Promise<void> {
  const host = await connectToHost();
  const [hsmId, clusterId] = ['hsm-aaaaaaaaaaa', 'cluster-aaaaaaaaaaa'];
  const address = { host: '127.0.0.1', port: Number(process.env.HSM_PORT) };
  await host.call('run', {
    ...{ hsmId, clusterId, family: clusterId, address: address.host, port: address.port },
    ...{ bootstrap: 0, made: false, mode: 0, backupId: '', clusterCertificate: '' },
    ...{ members: [hsmId], peers: [], removed: [], clientNetworks: [] },
    device: { name: 'safe', account: '000000000000', digest: JSON.stringify(settings) },
  });
  const { csr } = await waitForSuccess('the HSM to answer', () => host.call('describe', { hsmId }));
  const ca = makeCustomerCa();
  await host.call('initialize', { hsmId, certificate: ca.sign(csr), trustAnchor: ca.certificate });
  const hsm = await HsmConnection.connect({
    address,
    trust: { anchor: ca.certificate, clusterId, allowLocked: false },
  });
  const admin = { user: 'admin', password: 'admin-password' };
  await hsm.call('activate', admin);
  await hsm.call('login', { ...admin, alone: false });
  await hsm.call('setDevicePin', { pin: '1234' });
}

function findFastEngine(): number {
  const siblings = read(`/proc/${process.ppid}/task/${process.ppid}/children`).trim().split(' ');
  return Number(siblings.find((pid) => read(`/proc/${pid}/cmdline`).includes('\0fast\0')));
}

async function connectWhenListening(path: string): Promise<Socket> {
  return waitForSuccess(`${path} to accept a connection`, async () => {
    const socket = createConnection(path);
    await once(socket, 'connect');
    return socket;
  });
}

const RLIMIT_CORE = 4;

const attacks = {
  read: async () => read(seal),

  async link() {
    const host = await connectToHost();
    const [sourceId, backupId] = ['backup-aaaaaaaaaaa', 'backup-bbbbbbbbbbb'];
    symlinkSync(seal, join(data, 'hsm-backups', sourceId));
    await host.call('copyBackup', { sourceId, backupId });
    return read(join(data, 'hsm-backups', backupId));
  },

  async hsmKeys() {
    const host = await connectToHost();
    return copyKeys(host, data, home, await createTenantsCluster(host));
  },

  /** This and the next use the HSM of `hsmKeys`. */
  hsmStore: async () => read(join(home, 'hsm', TENANTS_HSM, 'audit')),

  async hsmMark() {
    rmSync(join(home, 'hsm-marks', TENANTS_HSM));
    return 'removed';
  },

  async module() {
    const [script, copy] = [join(data, 'module.cjs'), join(data, 'copy')];
    writeFileSync(script, `require('fs').copyFileSync(...${JSON.stringify([seal, copy])});`);
    const environment = { NODE_OPTIONS: `--require "${script}"` };
    const refusal = await useDevice({ module: '/none.so', token: 'none', environment }).catch(messageOf);
    return Promise.try(read, copy).catch(() => refusal);
  },

  /** The slow engine sends the root key to the restarted fast one. Landlock does not restrict inotify(7). */
  async socket() {
    const { TMPDIR = '' } = process.env;
    const sockets: Promise<Socket>[] = [];
    watch(TMPDIR, (_, name) => sockets.push(connectWhenListening(join(TMPDIR, `${name}`, 'socket'))));
    writeFileSync(join(data, 'waiting'), '');
    process.kill(findFastEngine(), 'SIGKILL');
    await once(events, 'fast');
    if (sockets.length === 0) return 'no socket appeared';
    const [frame] = await Promise.any(sockets.map(async (socket) => once(await socket, 'data')));
    return frame.toString('hex');
  },

  custodian: async () => JSON.stringify((await changeSeal(await ownQuorum())).Slots),

  nextSeal: async () => read((await changeSeal(await ownQuorum())).Next.Path),

  /** This supervisor has no handler for the signal, like a command that is still starting. */
  signal: async () => String(process.kill(process.ppid, 'SIGUSR1')),

  /** Raises the supervisor's limit as far as a process without privileges can, and returns it. */
  async core() {
    const { dlopen, getRawPointer } = loadFfi();
    const { functions } = dlopen(null, {
      prlimit: { arguments: ['i32', 'i32', 'pointer', 'pointer'], return: 'i32' },
    });
    const limits = new BigUint64Array(new ArrayBuffer(16));
    functions.prlimit(process.ppid, RLIMIT_CORE, 0n, getRawPointer(limits));
    limits.copyWithin(0, 1);
    functions.prlimit(process.ppid, RLIMIT_CORE, getRawPointer(limits), 0n);
    return /Max core file size +(\w+)/.exec(read(`/proc/${process.ppid}/limits`))?.[1];
  },
};
export type Attack = keyof typeof attacks;

await enginesReady;
const results: Record<string, unknown> = {};
for (const name of process.argv.slice(2)) results[name] = await attacks[name as Attack]().catch(messageOf);
console.log(JSON.stringify(results));
supervisor.ready({ endpoint: 'http://done' });
