/**
 * Connects the API process to the engines, the processes that hold key material. The supervisor supplies a
 * socket for each engine, and reports its status.
 *
 * A *lane* identifies one of the two engines (fast or slow), and a *pair* is the socket pair that connects to
 * that engine.
 */
import type { Socket } from 'node:net';
import { EngineClient } from '@lockholm/keys/engine/protocol/client';
import type { Lane } from '@lockholm/keys/engine/protocol/ipc';
import { EngineWatch } from '@lockholm/operator/engine-watch';
import type { Domain } from '@lockholm/seal-rotation/domain-keys/domain';

/**
 * Creates the engine client. `domain` returns undefined until the domain state (the keys that encrypt all
 * stored keys) is loaded.
 */
export function connectEngines(pairs: EnginePairs, domain: () => Domain | undefined) {
  const { watch } = pairs;
  const engine = new EngineClient({
    onPairLost(lane) {
      watch.lost(lane);
      pairs.onLost(lane);
    },
    onOpen(lane, hello) {
      watch.opened(lane);
      domain()?.engineOpened(lane, hello);
    },
  });
  watch.isStalled = (lane) => engine.isStalled(lane);
  pairs.connect(engine);
  return { engine, watch };
}

/**
 * Passes sockets from the supervisor to the engine client, holding those that arrive before the client
 * exists.
 */
export class EnginePairs {
  onLost: (lane: Lane) => void = () => undefined;
  readonly watch = new EngineWatch();
  readonly #early = new Map<Lane, Socket>();
  #client: EngineClient | undefined;

  /** Accepts the socket of a newly started engine. `restarts` counts that engine's restarts. */
  give(lane: Lane, socket: Socket, restarts: number): void {
    this.watch.started(lane, restarts);
    if (this.#client !== undefined) {
      this.#client.attach(lane, socket);
      return;
    }
    this.#early.get(lane)?.destroy();
    this.#early.set(lane, socket);
  }

  connect(client: EngineClient): void {
    this.#client = client;
    for (const [lane, socket] of this.#early) client.attach(lane, socket);
    this.#early.clear();
  }
}
