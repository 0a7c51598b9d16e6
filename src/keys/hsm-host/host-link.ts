/** The HSM host's end of its connection with one HSM process (../hsm/protocol/host-messages.ts). */
import type { Socket } from 'node:net';
import { routesOf } from '@lockholm/base/wire/link';
import {
  type HostMessageName,
  type HostReply,
  type HostRequest,
  HsmLink,
  type RollbackMark,
  toHost,
  toHsm,
} from '../hsm/host.ts';

export interface HostLinkEvents {
  /**
   * Stores the HSM's rollback mark, a record of its latest state that reveals outdated files. It MUST resolve
   * only when the mark is durable.
   */
  mark(mark: RollbackMark): Promise<void>;
  /** Called when the HSM changes state. `state` indexes hsmStates. */
  changed(state: number): void;
  /**
   * Sends the HSM a socket to the broker, the process through which it uses a hardware HSM. Rejects with
   * HsmError `device`.
   */
  broker(): Promise<void>;
  /** Called when a handler throws anything but an HsmError. The HSM gets no details. */
  failed(error: unknown): void;
  closed(): void;
}

/** Sends the host's requests to one HSM, and passes the HSM's requests to `events`. */
export class HostLink {
  readonly #link: HsmLink<typeof toHsm>;

  constructor(socket: Socket, events: HostLinkEvents) {
    const routes = routesOf(toHost, {
      async mark(mark) {
        await events.mark({ ...mark, tag: Buffer.from(mark.tag) });
        return {};
      },
      changed({ state }) {
        events.changed(state);
        return {};
      },
      async broker() {
        await events.broker();
        return {};
      },
    });
    this.#link = new HsmLink(socket, toHsm, {
      routes,
      pauseWhenBlocked: true,
      failed: (error) => events.failed(error),
      closed: () => events.closed(),
    });
  }

  /** Sends a request to the HSM. Rejects with HsmError. */
  call<N extends HostMessageName>(
    name: N,
    request: HostRequest<N>,
    deadlineMs?: number,
  ): Promise<HostReply<N>> {
    return this.#link.call(name, request, deadlineMs) as Promise<HostReply<N>>;
  }

  get closed(): boolean {
    return this.#link.closed;
  }

  close(): void {
    this.#link.close();
  }
}
