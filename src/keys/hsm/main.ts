/**
 * The entry point of a software HSM process. Its host starts it in the sandbox of base/processes/sandbox.ts,
 * with the open files listed in protocol/ipc.ts. Once all code is loaded, the HSM drops its access to files
 * and to `node:ffi`, and then serves the sockets that the host passes to it.
 */
import { createSecretKey, type KeyObject } from 'node:crypto';
import { closeSync, readSync } from 'node:fs';
import type { Socket } from 'node:net';
import { routesOf } from '@lockholm/base/wire/link';
import { createLog, errorOrigin, type Log } from '@lockholm/base/wire/process-log';
import { startDigestSigning } from '../algorithms/digests.ts';
import { FATAL_EXIT } from '../engine/protocol/ipc.ts';
import { listKeys } from './backup/backup.ts';
import { ClientConnections } from './client-connections.ts';
import { StoreFile } from './files/file.ts';
import { approveByHost, removeMember } from './operations/cluster.ts';
import { HsmError } from './protocol/errors.ts';
import { toHost, toHsm } from './protocol/host-messages.ts';
import { descriptors, type FromHsm, HOST_SECRET_SIZE, type ToHsm } from './protocol/ipc.ts';
import { HsmLink } from './protocol/link.ts';
import { type HsmState, hsmStates } from './protocol/values.ts';
import { HsmStateMachine } from './state-machine.ts';

const log = createLog('hsm');
/** How long to wait for a socket to the broker, the process through which the HSM uses a hardware HSM. */
const BROKER_MS = 2_000;

if (process.channel === undefined) throw new Error('only a host can start an HSM');
// Ignore signals: the HSM ends when its host stops it or exits.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => undefined);
startDigestSigning(log);
for (const permission of ['fs.read', 'fs.write', 'ffi'] as const) process.permission.drop(permission);
run(log, readHostSecret());

function run(log: Log, hostSecret: KeyObject): void {
  let host: HsmLink<typeof toHost> | undefined;
  /** The callers that are waiting for a socket to the broker. The sockets are interchangeable. */
  const wantBroker = new Set<(socket: Socket) => void>();
  // Reports a state to the host. Errors are ignored: the call fails if the host has ended, and this process
  // then ends too.
  const report = (state: HsmState): void =>
    void host?.call('changed', { state: hsmStates.indexOf(state) }).catch(() => undefined);
  const machine: HsmStateMachine = new HsmStateMachine({
    files: descriptors,
    hostSecret,
    log,
    mark: async (mark) => {
      if (host === undefined) throw new HsmError('state', 'the host has ended');
      await host.call('mark', mark);
    },
    changed: (state) => {
      clients.refresh();
      report(state);
    },
    statusChanged: () => report(machine.state),
    connectBroker: () =>
      new Promise((resolve, reject) => {
        const fail = (error: unknown): void => {
          if (wantBroker.delete(resolve)) reject(error);
        };
        wantBroker.add(resolve);
        host?.call('broker', {}).catch(fail);
        setTimeout(() => fail(new HsmError('unavailable', 'no broker was started')), BROKER_MS).unref();
      }),
    peerLost: (hsmId) => send({ type: 'peer-lost', hsmId }),
  });
  const clients = new ClientConnections(machine, log);

  process.on('disconnect', () => {
    machine.stop();
    process.exit(0);
  });
  process.on('message', (message: ToHsm, handle: unknown) => {
    // Undefined if the other end was closed before the socket was passed on.
    if (handle === undefined) return;
    const socket = handle as Socket;
    if (message.type === 'client') clients.attach(socket);
    else if (message.type === 'peer') machine.attachPeer(socket, message.hsmId, message.server);
    else if (message.type === 'broker') {
      const [waiting] = wantBroker;
      if (waiting !== undefined && wantBroker.delete(waiting)) waiting(socket);
      else socket.destroy();
    } else if (host === undefined) host = hostLink(socket, machine, clients);
    else socket.destroy();
  });
  send({ type: 'ready' });
}

function hostLink(
  socket: Socket,
  machine: HsmStateMachine,
  clients: ClientConnections,
): HsmLink<typeof toHost> {
  const routes = routesOf(toHsm, {
    start: (request) => done(() => machine.start(request)),
    describe: () => machine.describe(),
    initialize: (request) => done(() => machine.initialize(request)),
    approveMember: ({ hsmId, identity }) => done(() => approveByHost(machine.active.hsm, hsmId, identity)),
    removeMember: ({ hsmId }) => done(() => removeMember(machine.active.hsm, hsmId)),
    listKeys: () => ({ handles: listKeys(machine.active.hsm) }),
    setDiskLow: ({ isLow }) =>
      done(() => machine.audit?.setRateLimited(isLow, new StoreFile(descriptors.log))),
    pauseClients: ({ isPaused }) => done(() => clients.setPaused(isPaused)),
    recheckOthers: ({ others }) => done(() => machine.activateIfCaughtUp(others)),
    backup: () => machine.backup(),
    readBackup: (request) => machine.backups.read(request),
    writeBackup: ({ part }) => done(() => machine.writeBackup(part)),
    restore: (request) => done(() => machine.restore(request)),
    unwrapped: ({ after }) => ({ keys: machine.unlocked.keys.fromOutside(after) }),
    readAudit: ({ first, limit }) => ({ lines: machine.audit?.read(first, limit) ?? [] }),
    exports: ({ after }) => ({ exports: machine.exports.page(after, () => machine.unlocked.keys) }),
    async exportsRecorded({ ids }) {
      await machine.active.receipts.release(ids);
      return {};
    },
    stop: () => done(() => machine.stop()),
  });
  return new HsmLink(socket, toHost, {
    routes,
    pauseWhenBlocked: true,
    failed: (error) => log('host-request-failed', errorOrigin(error)),
    closed: () => {
      machine.stop();
      process.exit(0);
    },
  });
}

/** Turns the result of a request into an empty reply. */
function done(act: () => unknown): Record<string, never> | Promise<Record<string, never>> {
  const result = act();
  return result instanceof Promise ? result.then(() => ({})) : {};
}

/**
 * Reads the host secret, a key derived from the server's seal, from its descriptor. Exits if it is
 * incomplete.
 */
function readHostSecret(): KeyObject {
  const secret = Buffer.alloc(HOST_SECRET_SIZE);
  let size = 0;
  while (size < HOST_SECRET_SIZE) {
    const read = readSync(descriptors.hostSecret, secret, size, HOST_SECRET_SIZE - size, null);
    if (read === 0) break;
    size += read;
  }
  closeSync(descriptors.hostSecret);
  if (size !== HOST_SECRET_SIZE) {
    log('host-secret-refused', { size });
    process.exit(FATAL_EXIT);
  }
  const key = createSecretKey(secret);
  secret.fill(0);
  return key;
}

function send(message: FromHsm): void {
  // Errors are ignored: sending fails when the host is gone, and then this process ends.
  process.send?.(message, undefined, undefined, () => undefined);
}
