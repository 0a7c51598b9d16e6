/** Defines the IPC messages between the supervisor and the API process. */

import type { JsonObject } from '@lockholm/base/text/json';
import { type Lane, lanes } from '@lockholm/keys/engine/protocol/ipc';
import type { SealRequest } from '@lockholm/keys/seal/state';
import type { SealAnswer } from '@lockholm/seal-rotation/client';
import type { Reloaded } from '@lockholm/settings/live';
import type { DrillCounts } from '../drill-record.ts';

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
