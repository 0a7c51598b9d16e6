/**
 * Defines the IPC messages between the supervisor and the API process, and the API process's end of that
 * channel.
 */

import type { Socket } from 'node:net';
import type { JsonObject } from '../../../base/text/json.ts';
import { type Lane, lanes } from '../../../keys/engine/protocol/ipc.ts';
import type { SealRequest } from '../../../keys/seal/state.ts';
import type { DrillCounts } from '../../durability/drill-record.ts';
import type { SealAnswer } from '../../rotation/client.ts';
import type { Reloaded } from '../../settings/live.ts';

export { exitWithParent } from '../../../base/wire/parent.ts';
export { FATAL_EXIT } from '../../../keys/engine/protocol/ipc.ts';

/**
 * With this argument, the API process runs a restore drill: it accepts no connections, reads all its data,
 * and sends `drill`.
 */
export const DRILL_ARGUMENT = 'drill';
/**
 * With this argument, the API process only serves reads of objects, on `RETRIEVAL_SOCKET` in its data folder.
 */
export const RETRIEVAL_ARGUMENT = 'retrieval';
export const RETRIEVAL_SOCKET = 'retrieval.sock';

/**
 * Messages to the API process. A new socket replaces any older one to the same process.
 * - `settings`: always the first message. `wasReady` is true if an earlier API process of this server has
 *   served clients.
 * - `engine`: carries a socket to the engine that `lane` names. `restarts` counts the engine's restarts.
 * - `silent`: whether the engine has stopped answering.
 * - `obstacle`: why the key host is unavailable, for health checks. Without a summary, it is available.
 * - `hsm-host`, `volume-host`: carries a socket to that host.
 * - `reloaded`: the result of reloading the settings.
 * - `seal`: the answer to the API process's call with this id.
 * - `ping`: answer with `pong` immediately.
 * - `drain`: finish pending requests, accept no new ones, then exit with 0. `isStop` is false if another API
 *   process will follow.
 */
export type ToApiProcess =
  | { readonly type: 'settings'; readonly settings: JsonObject; readonly wasReady: boolean }
  | { readonly type: 'engine'; readonly lane: Lane; readonly restarts: number }
  | { readonly type: 'silent'; readonly lane: Lane; readonly silent: boolean }
  | { readonly type: 'obstacle'; readonly summary: string | undefined }
  | { readonly type: 'hsm-host' }
  | { readonly type: 'volume-host' }
  | { readonly type: 'reloaded'; readonly reloaded: Reloaded }
  | { readonly type: 'seal'; readonly id: number; readonly answer: SealAnswer }
  | { readonly type: 'ping' }
  | { readonly type: 'drain'; readonly isStop: boolean };

/**
 * Messages to the supervisor.
 * - `pair-lost`: the socket to that engine has closed; requests a new one.
 * - `hsm-host-requested`, `volume-host-requested`: requests a socket to that host. The first request starts
 *   the host.
 * - `reload`: reload the settings, and answer with `reloaded`.
 * - `seal`: a call about the seal.
 * - `ready`: clients can connect to `endpoint`.
 * - `drill`: what the API process of a restore drill has read so far.
 * - `refused`: the API process cannot start until the operator fixes the problem in `message`.
 * - `stopped`: the API process has closed everything. `problem` describes why the backup is incomplete, and
 *   is empty if it is not.
 */
export type FromApiProcess =
  | { readonly type: 'pair-lost'; readonly lane: Lane }
  | { readonly type: 'hsm-host-requested' }
  | { readonly type: 'volume-host-requested' }
  | { readonly type: 'reload' }
  | { readonly type: 'seal'; readonly id: number; readonly request: SealRequest }
  | { readonly type: 'pong' }
  | ({ readonly type: 'ready' } & Addresses)
  | { readonly type: 'drill'; readonly counts: DrillCounts; readonly isComplete: boolean }
  | { readonly type: 'refused'; readonly message: string }
  | { readonly type: 'stopped'; readonly problem: string };

/** The URLs of the API, and of the console if that is served. */
export interface Addresses {
  readonly endpoint: string;
  readonly consoleUrl?: string | undefined;
}

export interface ApiProcessChannel {
  /** Receives a new socket to an engine. The socket is paused. */
  engine(lane: Lane, socket: Socket, restarts: number): void;
  silent(lane: Lane, silent: boolean): void;
  obstacle(summary: string | undefined): void;
  /** Receives a new socket to the HSM host. The socket is paused. */
  hsmHost(socket: Socket): void;
  volumeHost(socket: Socket): void;
  reloaded(reloaded: Reloaded): void;
  seal(id: number, answer: SealAnswer): void;
  drain(isStop: boolean): void;
}

/**
 * Handles the messages of the supervisor. MUST be called once, before the first await of the API process's
 * main module.
 */
export function listenToSupervisor(channel: ApiProcessChannel): SupervisorChannel {
  const settings = Promise.withResolvers<JsonObject>();
  let wasReady = false;
  process.on('message', (message: ToApiProcess, socket: unknown) => {
    if (message.type === 'settings') {
      wasReady = message.wasReady;
      settings.resolve(message.settings);
    } else if (message.type === 'ping') send({ type: 'pong' });
    else if (message.type === 'drain') channel.drain(message.isStop);
    else if (message.type === 'reloaded') channel.reloaded(message.reloaded);
    else if (message.type === 'seal') channel.seal(message.id, message.answer);
    else if (message.type === 'silent') channel.silent(message.lane, message.silent);
    else if (message.type === 'obstacle') channel.obstacle(message.summary);
    else if (socket === undefined) return;
    else if (message.type === 'hsm-host') channel.hsmHost(socket as Socket);
    else if (message.type === 'volume-host') channel.volumeHost(socket as Socket);
    else channel.engine(message.lane, socket as Socket, message.restarts);
  });
  const send = (message: FromApiProcess, done: () => void = () => undefined): void => {
    // Sending fails if the supervisor has ended; this process then ends too (exitWithParent).
    process.send?.(message, undefined, undefined, done);
  };
  return {
    settings: settings.promise,
    wasReady: () => wasReady,
    pairLost: (lane) => send({ type: 'pair-lost', lane }),
    requestHsmHost: () => send({ type: 'hsm-host-requested' }),
    requestVolumeHost: () => send({ type: 'volume-host-requested' }),
    reload: () => send({ type: 'reload' }),
    seal: (id, request) => send({ type: 'seal', id, request }),
    ready: (addresses) => send({ type: 'ready', ...addresses }),
    drill: (counts, isComplete) => send({ type: 'drill', counts, isComplete }),
    refused: (message) => new Promise((resolve) => send({ type: 'refused', message }, resolve)),
    stopped: (problem = '') => new Promise((resolve) => send({ type: 'stopped', problem }, resolve)),
  };
}

export interface SupervisorChannel {
  readonly settings: Promise<JsonObject>;
  /** Whether an earlier API process has served clients. It is known once the settings are. */
  wasReady(): boolean;
  pairLost(lane: Lane): void;
  requestHsmHost(): void;
  requestVolumeHost(): void;
  /** Requests a reload. Its result is passed to `reloaded`. */
  reload(): void;
  seal(id: number, request: SealRequest): void;
  ready(addresses: Addresses): void;
  drill(counts: DrillCounts, isComplete: boolean): void;
  /** Reports that startup has failed. Resolves when the message is sent. */
  refused(message: string): Promise<void>;
  /** Reports a completed stop. Resolves when the message is sent. */
  stopped(problem: string | undefined): Promise<void>;
}

/**
 * Whether a value is a URL without shell metacharacters. Addresses are printed in lines that the operator
 * pastes into a shell.
 */
const isAddress = (value: unknown): boolean =>
  typeof value === 'string' && /^https?:\/\/[^\s\p{C}"'`\\;&|<>()$]+$/u.test(value);

/** Whether an IPC message has a known type and the fields that its type requires. */
export function isFromApiProcess(message: unknown): message is FromApiProcess {
  const {
    type,
    lane,
    endpoint,
    consoleUrl,
    message: text,
    problem,
    request,
    counts,
  } = Object(message) as Record<string, unknown>;
  if (type === 'ready') return isAddress(endpoint) && (consoleUrl === undefined || isAddress(consoleUrl));
  if (type === 'seal') return request instanceof Object;
  if (type === 'drill') return counts instanceof Object;
  if (type === 'stopped') return typeof problem === 'string';
  if (type === 'refused') return typeof text === 'string';
  if (
    type === 'hsm-host-requested' ||
    type === 'volume-host-requested' ||
    type === 'reload' ||
    type === 'pong'
  )
    return true;
  return type === 'pair-lost' && lanes.some((name) => name === lane);
}
