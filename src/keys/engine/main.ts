/**
 * The entry point of an engine, a sandboxed process that holds key material and does the cryptography of KMS.
 *
 * Usage: `main.ts <fast|slow> [file descriptor of the root keys] [--record-uses]`
 *
 * The supervisor starts one engine for each lane (`fast` for symmetric cryptography, `slow` for the rest), in
 * the sandbox of base/processes/sandbox.ts. All code is loaded by the time this file runs, so the engine then
 * drops its access to files and to `node:ffi`, before it reads a message.
 */
import { closeSync } from 'node:fs';
import type { Socket } from 'node:net';
import { repeat } from '@lockholm/base/scheduling/repeat';
import { exitWithParent } from '@lockholm/base/wire/parent';
import { PendingCalls } from '@lockholm/base/wire/pending-calls';
import { createLog } from '@lockholm/base/wire/process-log';
import { startDigestSigning } from '../algorithms/digests.ts';
import { rsaKeyPairPool } from './algorithms/rsa/key-pair-pool.ts';
import { helloHandler, routesOf, serveApiProcess } from './api-process-connection.ts';
import { Domain } from './domain.ts';
import { fastLane } from './lanes/fast.ts';
import { slowLane } from './lanes/slow.ts';
import { OpenedTokens, type OpenToken } from './opened-tokens.ts';
import { PeerConnection } from './peer-connection.ts';
import {
  FATAL_EXIT,
  type FromEngine,
  type Lane,
  lanes,
  RECORD_USES,
  type StoreUses,
  type ToEngine,
} from './protocol/ipc.ts';
import { EngineError } from './protocol/messages.ts';
import { readRootKeys } from './root-keys.ts';
import { UseRecorder, withRecord } from './use-recorder.ts';

/**
 * How many decrypted keys the slow lane caches. A parsed key pair takes about ten times the memory of a
 * symmetric key.
 */
const KEY_PAIRS_KEPT = 5000;
/** How often the counted key uses are sent to the supervisor, with `--record-uses`. */
const FLUSH_MS = 5000;

const log = createLog('engine');
const [, , laneName, sealDescriptor] = process.argv.filter((word) => word !== RECORD_USES);
const lane = lanes.find((name) => name === laneName);
if (lane === undefined) throw new Error('an engine is started as `fast` or `slow`');
/** The records of key uses that the supervisor has not confirmed yet. */
const storing = new PendingCalls<void>();
const storeUses: StoreUses = (entries) =>
  storing.start((id) => sendToSupervisor({ type: 'uses', id, entries }));
exitWithParent();
if (lane === 'slow') startDigestSigning(log);
for (const permission of ['fs.read', 'fs.write', 'ffi'] as const) process.permission.drop(permission);
startLane(lane, sealDescriptor);

function startLane(name: Lane, seal: string | undefined): void {
  const opened = new OpenedTokens(name === 'slow' ? KEY_PAIRS_KEPT : undefined);
  const domain = new Domain((state) => opened.keepOnly(state));
  let peer: PeerConnection | undefined;

  // Sends a new domain state (the server's internal keys) to the other engine, the peer. If the peer was
  // replaced meanwhile, it sends the state again, because the new peer has received only the previous state.
  const push = async (blob: Buffer): Promise<void> => {
    for (let asked: PeerConnection | undefined; asked !== peer; ) {
      asked = peer;
      await asked?.push(blob);
    }
  };
  const handlers = name === 'fast' ? fastLane(domain, opened) : slowLane(domain, push, opened);
  if (name === 'slow') rsaKeyPairPool.prepare();
  const recorder = process.argv.includes(RECORD_USES) ? new UseRecorder(storeUses) : undefined;
  if (recorder) repeat(FLUSH_MS, () => recorder.flush());
  const open: OpenToken = ({ token, binding }) => opened.open(domain.state, token, binding);
  const routes = routesOf({
    hello: helloHandler(name, domain),
    ...(recorder ? withRecord(handlers, recorder, open) : handlers),
  });
  const connectPeer = (socket: Socket): void => {
    const replaced = peer;
    peer = undefined;
    replaced?.close();
    const events = {
      rootHeld: () => sendToSupervisor({ type: 'root-held' }),
      lost() {
        if (peer !== connection) return;
        peer = undefined;
        sendToSupervisor({ type: 'peer-lost' });
      },
    };
    const connection: PeerConnection = new PeerConnection(socket, domain, events, log);
    peer = connection;
  };

  if (seal !== undefined) unseal(domain, Number(seal));
  process.on('message', (message: ToEngine, socket: unknown) => {
    const { type } = message;
    if (type === 'stored') settleStoring(message.id, message.isStored);
    if (type === 'flush') {
      recorder?.flush();
      sendToSupervisor({ type: 'flushed' });
    }
    if (type === 'ping') sendToSupervisor({ type: 'pong' });
    // The socket is missing if the other end was closed before it could be handed over.
    if (socket === undefined) return;
    if (type === 'peer') connectPeer(socket as Socket);
    else serveApiProcess(socket as Socket, routes, log, name);
  });
  sendToSupervisor({ type: 'ready' });
}

function settleStoring(id: number, isStored: boolean): void {
  const call = storing.take(id);
  if (isStored) call?.resolve();
  else call?.reject(new EngineError('internal', 'the key host cannot write its record of uses'));
}

function unseal(domain: Domain, fd: number): void {
  try {
    const { root, former } = readRootKeys(fd);
    domain.setRootKey(root);
    if (former !== undefined) domain.setFormerRootKey(former);
    closeSync(fd);
  } catch (error) {
    log('seal-refused', { reason: (error as Error).message });
    process.exit(FATAL_EXIT);
  }
  sendToSupervisor({ type: 'root-held' });
}

function sendToSupervisor(message: FromEngine): void {
  // Errors are ignored: sending fails if the supervisor has exited, and exitWithParent then ends this
  // process.
  process.send?.(message, undefined, undefined, () => undefined);
}
