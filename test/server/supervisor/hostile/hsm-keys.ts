/**
 * A hostile API process copies the keys of an auto-unlock cluster. It has the host approve a new HSM for a
 * restored copy of the cluster, but lets that HSM join a planted cluster first. It reads the approved key
 * from the HSM's files with the planted cluster's unlock code, and meets the copy under that identity.
 */
import assert from 'node:assert/strict';
import { type KeyObject, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, openSync, readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { TLSSocket } from 'node:tls';
import { routesOf } from '../../../../src/base/wire/link.ts';
import { HSM_HOST } from '../../../../src/keys/hosts/preshared-key.ts';
import { PskListener } from '../../../../src/keys/hosts/psk-listener.ts';
import { newKey, selfSigned, signingRequest, spkiOfKey } from '../../../../src/keys/hsm/certificates.ts';
import { HsmConnection } from '../../../../src/keys/hsm/client/connection.ts';
import { decodeValue, encodeValue, kinds } from '../../../../src/keys/hsm/files/objects.ts';
import { HsmStore } from '../../../../src/keys/hsm/files/store.ts';
import { type Change, Vault } from '../../../../src/keys/hsm/files/vault.ts';
import { openMessage } from '../../../../src/keys/hsm/keys/message-cipher.ts';
import { type Bootstrap, bootstraps } from '../../../../src/keys/hsm/protocol/host-messages.ts';
import { HsmLink } from '../../../../src/keys/hsm/protocol/link.ts';
import { PEER_ALPN, PEER_VERSION, peerMessages } from '../../../../src/keys/hsm/protocol/peer-messages.ts';
import { type HsmState, hsmStates, modes } from '../../../../src/keys/hsm/protocol/values.ts';
import { openWithUnlockKey, publicUnlockKey, unlockKeyOf } from '../../../../src/keys/hsm/unlock/wraps.ts';
import type { HostClient } from '../../../../src/keys/hsm-host/client.ts';
import type { HsmStatus, RunRequest } from '../../../../src/keys/hsm-host/messages.ts';
import { makeCustomerCa } from '../../../support/customer-ca.ts';
import { waitForSuccess } from '../../../support/polling.ts';

export const TENANTS_HSM = 'hsm-tenantsownhsm';
const [COPY, LURED, PLANTED] = ['hsm-restoredcopy', 'hsm-luredaway234', 'hsm-planted23456'];
const [FAMILY, CLUSTER] = ['cluster-tenantsown23', 'cluster-restoredcopy'];
const ADDRESS = { host: '127.0.0.1', port: Number(process.env.HSM_PORT) + 1 };
const NOTHING = Buffer.alloc(0);
/** With the cures, no connection ever comes. Without them, a busy machine must not end the attack. */
const CONNECT_MS = process.env.CURES === 'on' ? 1000 : 100_000;

function run(host: HostClient, hsmId: string, bootstrap: Bootstrap, more: Partial<RunRequest> = {}) {
  return host.call('run', {
    ...{ hsmId, clusterId: CLUSTER, family: FAMILY, address: ADDRESS.host, port: ADDRESS.port },
    ...{ bootstrap: bootstraps.indexOf(bootstrap), made: false, mode: modes.indexOf('automatic') },
    ...{ backupId: '', clusterCertificate: '', members: [], peers: [], removed: [], clientNetworks: [] },
    device: undefined,
    limit: undefined,
    ...more,
  });
}

function reach(host: HostClient, hsmId: string, state: HsmState, member?: string): Promise<HsmStatus> {
  const look = async () => {
    const status = await host.call('describe', { hsmId });
    assert.ok(hsmStates[status.state] === state && (member === undefined || status.members.includes(member)));
    return status;
  };
  return waitForSuccess(`${hsmId} to be ${state}`, look, { pauseMs: 20 });
}

/** Plays the tenant, who encrypts a text under a key that is not extractable. No password is kept. */
export async function createTenantsCluster(host: HostClient): Promise<Buffer> {
  await run(host, TENANTS_HSM, 'first', { clusterId: FAMILY });
  const { csr } = await reach(host, TENANTS_HSM, 'uninitialized');
  const ca = makeCustomerCa();
  await host.call('initialize', {
    hsmId: TENANTS_HSM,
    certificate: ca.sign(csr),
    trustAnchor: ca.certificate,
  });
  const hsm = await HsmConnection.connect({
    address: ADDRESS,
    trust: { anchor: ca.certificate, allowLocked: false },
  });
  const admin = { user: 'admin', password: 'admin-password' };
  const alice = { user: 'alice', password: 'alice-password' };
  await hsm.call('activate', admin);
  await hsm.call('login', { ...admin, alone: false });
  await hsm.call('createUser', { ...alice, role: 1 });
  await hsm.call('logout', {});
  await hsm.call('login', { ...alice, alone: false });
  const { key } = await hsm.call('generateKey', { label: 'kms', usage: 1, extractable: false });
  const plaintext = Buffer.from('what the tenant encrypted');
  return Buffer.from((await hsm.call('kmsEncrypt', { handle: key.handle, plaintext, aad: NOTHING })).sealed);
}

/** Makes the host connect an HSM to this process, as if to the member `as` on another host. */
async function poseAsPeer(
  as: string,
  key: KeyObject,
  send: (peers: RunRequest['peers']) => Promise<unknown>,
) {
  const psk = randomBytes(32);
  const accepted = Promise.withResolvers<Socket>();
  const listener = new PskListener({
    kind: HSM_HOST,
    keyOf: () => psk,
    accept: accepted.resolve,
    log: () => undefined,
  });
  const port = await listener.listen({ host: '127.0.0.1', port: 0 });
  await send([{ hsmId: as, changes: 0, route: { host: '127.0.0.1', port, key: psk } }]);
  setTimeout(
    () => accepted.reject(new Error('the host connects no HSM to the API process')),
    CONNECT_MS,
  ).unref();
  const socket = await accepted.promise;
  await new Promise((sent) => socket.write(Buffer.of(1), sent));
  const secured = new TLSSocket(socket, {
    isServer: true,
    key: key.export({ type: 'pkcs8', format: 'pem' }),
    cert: selfSigned(key, { clusterId: CLUSTER, hsmId: as }),
    ALPNProtocols: [PEER_ALPN],
  });
  await once(secured, 'secure');
  const received: Change[] = [];
  const all = Promise.withResolvers<readonly Change[]>();
  const routes = routesOf(peerMessages, {
    meet: () => ({}),
    changes({ changes }) {
      received.push(...changes.map((change) => ({ ...change, content: Buffer.from(change.content) })));
      return {};
    },
    caughtUp() {
      all.resolve(received);
      return {};
    },
    isExclusive: () => ({ isExclusive: false }),
    compare: () => ({ isSame: true }),
  });
  const link = new HsmLink(secured, peerMessages, { routes, pauseWhenBlocked: false });
  await link.call('meet', { version: PEER_VERSION, clusterId: CLUSTER, hsmId: as, joining: true, held: [] });
  return { link, received: all.promise };
}

/** Returns the objects of a cluster with these members, which this unlock key opens. */
function plantedCluster(
  unlockKey: KeyObject,
  members: Readonly<Record<string, Uint8Array>>,
): readonly Change[] {
  const [key, ca] = [newKey(), makeCustomerCa()];
  const cluster = encodeValue('cluster', {
    ...{ key, csr: '', certificate: ca.sign(signingRequest(key, CLUSTER)), trustAnchor: ca.certificate },
    ...{ unlockKey: publicUnlockKey(unlockKey), formerUnlockKey: NOTHING, mode: 0, tamperAnswer: 0 },
  });
  return [
    { kind: kinds.cluster.number, id: 'cluster', content: cluster },
    ...Object.entries(members).map(([id, identity]) => ({
      kind: kinds.member.number,
      id,
      content: encodeValue('member', { identity, approvedBy: '', approved: 0, receipt: NOTHING }),
    })),
  ].map((object, index) => ({ ...object, origin: PLANTED, sequence: index + 1, clock: 1, removed: false }));
}

function readIdentity(folder: string, scratch: string, unlockKey: KeyObject): KeyObject {
  cpSync(folder, scratch, { recursive: true });
  const [log = 0, slotA = 0, slotB = 0] = ['log', 'slot-a', 'slot-b'].map((name) =>
    openSync(join(scratch, name), 'r+'),
  );
  const store = new HsmStore({ log, slotA, slotB }, () => ({ sequence: 0, hash: '' }));
  const storageKey = openWithUnlockKey(store.facts?.wraps[0] ?? assert.fail(), unlockKey);
  const vault = new Vault(LURED, store);
  vault.replay(store.open(storageKey ?? assert.fail(), () => undefined));
  return vault.get('identity', 'identity')?.key ?? assert.fail();
}

/** Returns the process id of the HSM that was started last. */
function findNewestHsm(): number {
  const childrenOf = (pid: unknown) =>
    readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ');
  const isHost = (pid: string) => readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('hsm-host/main');
  const pid = Number(childrenOf(childrenOf(process.ppid).find(isHost)).at(-1));
  assert.ok(pid > 0);
  return pid;
}

/** Returns the plaintext of `sealed`, which this process has decrypted itself. */
export async function copyKeys(
  host: HostClient,
  data: string,
  home: string,
  sealed: Buffer,
): Promise<string> {
  const [unlockKey, plantedKey] = [unlockKeyOf(randomBytes(16)), newKey()];
  const { clusterCertificate } = await reach(host, TENANTS_HSM, 'active');
  const backup = { backupId: 'backup-ofthetenant', clusterCertificate };
  await host.call('backupWithKeys', { hsmId: TENANTS_HSM, backupId: backup.backupId, keepsFolder: false });
  await run(host, COPY, 'restore');
  await reach(host, COPY, 'restoring');
  await run(host, LURED, 'join');
  const identity = Buffer.from((await reach(host, LURED, 'joining')).identity);
  const { link } = await poseAsPeer(PLANTED, plantedKey, (peers) => run(host, LURED, 'join', { peers }));
  const changes = plantedCluster(unlockKey, { [PLANTED]: spkiOfKey(plantedKey), [LURED]: identity });
  await link.call('changes', { changes });

  // The join must come between the approval and the copy's handshake. The pause only makes that race certain.
  const lured = findNewestHsm();
  process.kill(lured, 'SIGSTOP');
  const joined = link.call('caughtUp', { held: [] }, 100_000);
  await run(host, COPY, 'restore', backup);
  await reach(host, COPY, 'active', LURED);
  process.kill(lured, 'SIGCONT');
  await joined;

  const approvedKey = readIdentity(join(home, 'hsm', LURED), join(data, 'stolen'), unlockKey);
  await host.call('remove', { hsmId: LURED });
  const { received } = await poseAsPeer(LURED, approvedKey, (peers) => run(host, COPY, 'restore', { peers }));
  const object = (await received).find(({ kind }) => kind === kinds.key.number) ?? assert.fail();
  const { material } = decodeValue('key', object.content);
  return String('export' in material && openMessage(material, sealed, NOTHING));
}
