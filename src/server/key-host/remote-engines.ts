/**
 * Implements `RunningEngines` for engines that run on a key host.
 *
 * The API process gets an ordinary socket pair, which the supervisor relays to a TLS connection. So the API
 * process has no pre-shared key, and a lost connection looks to it like a restart of the engines.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '@lockholm/base/errors';
import { makePair } from '@lockholm/base/processes/socket-pair';
import { type Lane, lanes } from '@lockholm/keys/engine/protocol/ipc';
import { splice } from '@lockholm/keys/hosts/splice';
import type { EngineOptions, RunningEngines } from '../supervisor/key-backend.ts';
import type { Connection } from './connection.ts';
import type { Status } from './messages.ts';

export interface RemoteEnginesParts {
  /** The id of this pair among the client's pairs of engines. */
  readonly id: number;
  /** Returns undefined while the key host is unreachable or sealed. */
  connection(): Connection | undefined;
  /** Called when `problem` has changed. */
  onProblem(): void;
  onStop(): void;
}

const RETRY_MS = 250;
/** How long the key host may take to start an engine. */
const PAIR_MS = 30_000;

/**
 * Keeps one connection to each of a supervisor's two engines on the key host. A `Lane` names one of the two
 * engines.
 */
export class RemoteEngines implements RunningEngines {
  readonly #options: EngineOptions;
  readonly #parts: RemoteEnginesParts;
  readonly #stopping = new AbortController();
  readonly #pairing = new Set<Lane>();
  readonly #silent = new Set<Lane>();
  /** Why the last attempt to reach each engine failed, although the control connection worked. */
  readonly #problems = new Map<Lane, string>();

  constructor(options: EngineOptions, parts: RemoteEnginesParts) {
    this.#options = options;
    this.#parts = parts;
    for (const lane of lanes) this.requestPair(lane);
  }

  get problem(): string | undefined {
    return this.#problems.values().next().value;
  }

  requestPair(lane: Lane): void {
    if (!this.#pairing.has(lane)) void this.#pairOnceReachable(lane);
  }

  pid(): undefined {
    return undefined;
  }

  /**
   * Stops the engines. It does not wait for the key host, which also stops the engines when the connection
   * ends.
   */
  async stop(): Promise<void> {
    this.stopNow();
  }

  stopNow(): void {
    if (this.#stopping.signal.aborted) return;
    this.#stopping.abort();
    const { id, connection, onStop } = this.#parts;
    connection()
      ?.call('stopEngines', { engines: id })
      .catch(() => undefined);
    onStop();
  }

  /** Passes on which engines do not answer the key host's health checks. */
  noteSilent(silent: Status['silent']): void {
    for (const [index, lane] of lanes.entries()) {
      const isSilent = silent.some((each) => each.engines === this.#parts.id && each.lane === index);
      if (isSilent === this.#silent.has(lane)) continue;
      if (isSilent) this.#silent.add(lane);
      else this.#silent.delete(lane);
      this.#options.onSilent?.(lane, isSilent);
    }
  }

  async #pairOnceReachable(lane: Lane): Promise<void> {
    const { signal } = this.#stopping;
    this.#pairing.add(lane);
    while (!signal.aborted && !(await this.#tryToPair(lane)))
      await delay(RETRY_MS, undefined, { signal }).catch(() => undefined);
    this.#pairing.delete(lane);
  }

  async #tryToPair(lane: Lane): Promise<boolean> {
    const connection = this.#parts.connection();
    if (connection === undefined) return false;
    try {
      await this.#pair(lane, connection);
      this.#setProblem(lane, undefined);
      return true;
    } catch (error) {
      this.#setProblem(lane, connection.ended.aborted ? undefined : messageOf(error));
      return false;
    }
  }

  async #pair(lane: Lane, connection: Connection): Promise<void> {
    const engine = { engines: this.#parts.id, lane: lanes.indexOf(lane) };
    const { ticket, restarts } = await connection.call('pair', engine, PAIR_MS);
    using failing = new DisposableStack();
    const remote = failing.adopt(await connection.openLane(ticket), (socket) => socket.destroy());
    if (this.#stopping.signal.aborted) return;
    const [own, apiProcess] = await makePair();
    failing.move();
    splice(remote, own);
    this.#options.onPair(lane, apiProcess, restarts);
  }

  #setProblem(lane: Lane, problem: string | undefined): void {
    if (problem === this.#problems.get(lane)) return;
    if (problem === undefined) this.#problems.delete(lane);
    else this.#problems.set(lane, problem);
    this.#parts.onProblem();
  }
}
