/** Connects the front to the engines, and passes on the status that the supervisor reports. */
import type { Socket } from 'node:net';
import type { Log } from '../../base/log.ts';
import { EngineClient } from '../../keys/engine/protocol/client.ts';
import type { Lane } from '../../keys/engine/protocol/ipc.ts';
import { EngineWatch } from '../operator/engine-watch.ts';
import type { Audit } from '../platform/audit/open-audit.ts';
import type { Domain } from '../seal/domain-keys/domain.ts';

export interface EngineObservers {
  readonly sessions: Audit['sessions'];
  readonly domain: () => Domain | undefined;
  readonly log: Log;
}

/** Creates the engine client, and journals the start and end of each engine session. */
export function connectEngines(pairs: EnginePairs, { sessions, domain, log }: EngineObservers) {
  const { watch } = pairs;
  const noted = (work: Promise<void>): void => {
    work.catch((error: unknown) =>
      log.error('a session of the engine was not recorded in the audit log', { error }),
    );
  };
  const engine = new EngineClient({
    onPairLost(lane) {
      watch.lost(lane);
      pairs.onLost(lane);
    },
    onOpen(lane, hello) {
      watch.opened(lane, hello);
      domain()?.engineOpened(lane, hello);
      // Append the entry now, so that it precedes every key use of this session.
      noted(sessions.opened(hello.session, lane));
    },
    onSessionEnd: ({ session }) => noted(sessions.ended(session)),
  });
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
