/**
 * A pair of engines on a key host, for one server's supervisor. Each engine (also called a *lane*) has at
 * most one socket pair: a request for another pair closes the previous one, so that a client cannot
 * accumulate connections or tickets. A *ticket* is a one-time value with which the client claims a socket.
 */
import type { Socket } from 'node:net';
import { randomUUID } from '@lockholm/base/crypto/random';
import type { Log } from '@lockholm/base/wire/process-log';
import { type Lane, lanes } from '@lockholm/keys/engine/protocol/ipc';
import { splice } from '@lockholm/keys/hosts/splice';
import type { KeyBackend, RunningEngines } from '../supervisor/key-backend.ts';
import { KeyHostError, laneIdentity } from './messages.ts';

interface Ticket {
  readonly ticket: string;
  readonly restarts: number;
}

interface LaneState {
  /** The request that waits for the engine. */
  request?: PromiseWithResolvers<Ticket> | undefined;
  /** The API process's end of the last socket pair. */
  socket?: Socket | undefined;
  /** The TLS pre-shared key identity that may claim `socket`. It is cleared once it is used. */
  identity?: string | undefined;
  /** Whether the engine fails to answer health checks. */
  isSilent?: boolean;
}

/** Runs the engines of one client, and issues the one-time tickets with which the client connects to them. */
export class HostedEngines {
  readonly #engines: RunningEngines;
  readonly #lanes: Readonly<Record<Lane, LaneState>> = { fast: {}, slow: {} };

  /** Starts the engines. Throws SealError. After `onFatal`, the caller MUST call `stop`. */
  constructor(keys: KeyBackend, log: Log, onFatal: (message: string) => void) {
    this.#engines = keys.startEngines({
      onPair: (lane, socket, restarts) => this.#paired(this.#lanes[lane], socket, restarts),
      onSilent: (lane, isSilent) => {
        this.#lanes[lane].isSilent = isSilent;
      },
      onFatal,
      log,
    });
  }

  get silentLanes(): readonly Lane[] {
    return lanes.filter((lane) => this.#lanes[lane].isSilent);
  }

  /**
   * Resolves with a new ticket when the engine is ready. Rejects with KeyHostError if the engines are stopped
   * first.
   */
  pair(lane: Lane): Promise<Ticket> {
    const state = this.#lanes[lane];
    state.request ??= Promise.withResolvers();
    this.#engines.requestPair(lane);
    return state.request.promise;
  }

  /** Connects the client to an engine, if its identity has an unused ticket. Returns whether it did. */
  join(client: Socket, identity: string): boolean {
    const state = Object.values(this.#lanes).find((each) => each.identity === identity);
    if (state?.socket === undefined) return false;
    state.identity = undefined;
    splice(client, state.socket);
    return true;
  }

  /** Ends both lanes at once, and resolves when the processes have ended. */
  stop(reason = 'The engines were stopped.'): Promise<void> {
    for (const state of Object.values(this.#lanes)) {
      state.request?.reject(new KeyHostError('refused', reason));
      state.socket?.destroy();
      state.identity = undefined;
    }
    return this.#engines.stop();
  }

  #paired(state: LaneState, socket: Socket, restarts: number): void {
    // Close a pair that was not requested. An engine offers a pair after each start, before the client has
    // noticed that it needs one.
    if (state.request === undefined) {
      socket.destroy();
      return;
    }
    const ticket = randomUUID();
    state.socket?.destroy();
    state.socket = socket.on('error', () => socket.destroy());
    state.identity = laneIdentity(ticket);
    state.isSilent = false;
    state.request.resolve({ ticket, restarts });
    state.request = undefined;
  }
}
