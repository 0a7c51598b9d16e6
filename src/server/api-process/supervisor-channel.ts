/** The API process's end of its IPC channel to the supervisor. ../startup/ipc.ts defines the messages. */

import type { Socket } from 'node:net';
import type { JsonObject } from '@lockholm/base/text/json';
import type { Lane } from '@lockholm/keys/engine/protocol/ipc';
import type { SealRequest } from '@lockholm/keys/seal/state';
import type { SealAnswer } from '@lockholm/seal-rotation/client';
import type { Reloaded } from '@lockholm/settings/live';
import type { DrillCounts } from '../drill-record.ts';
import type { Addresses, FromApiProcess, ToApiProcess } from '../startup/ipc.ts';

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
 * Handles the messages of the supervisor. MUST be called once, before the first await of the API process's
 * main module.
 */
export function listenToSupervisor(channel: ApiProcessChannel): SupervisorChannel {
  const settings = Promise.withResolvers<JsonObject>();
  let wasReady = false;
  process.on('message', (message: ToApiProcess, socket: unknown) => {
    switch (message.type) {
      case 'settings':
        wasReady = message.wasReady;
        return settings.resolve(message.settings);
      case 'ping':
        return send({ type: 'pong' });
      case 'drain':
        return channel.drain(message.isStop);
      case 'reloaded':
        return channel.reloaded(message.reloaded);
      case 'seal':
        return channel.seal(message.id, message.answer);
      case 'silent':
        return channel.silent(message.lane, message.silent);
      case 'obstacle':
        return channel.obstacle(message.summary);
      default:
        if (socket !== undefined) deliverSocket(channel, message, socket as Socket);
    }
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

/** A message that carries a socket to another process. */
type SocketMessage = Extract<ToApiProcess, { readonly type: 'engine' | 'hsm-host' | 'volume-host' }>;

function deliverSocket(channel: ApiProcessChannel, message: SocketMessage, socket: Socket): void {
  if (message.type === 'hsm-host') channel.hsmHost(socket);
  else if (message.type === 'volume-host') channel.volumeHost(socket);
  else channel.engine(message.lane, socket, message.restarts);
}
