/** Tracks the HTTP connections that are on the fast path (raw-connection.ts). */
import type { Socket } from 'node:net';
import { RawConnection, type RawConnectionOptions } from './raw-connection.ts';

/** Tracks connections until they close or move to node:http, so that the listener can drain them. */
export class RawConnections {
  readonly #options: RawConnectionOptions;
  readonly #open = new Set<RawConnection>();

  constructor(options: RawConnectionOptions) {
    this.#options = options;
  }

  open(socket: Socket): void {
    const connection = new RawConnection(socket, this.#options, () => this.#open.delete(connection));
    this.#open.add(connection);
  }

  /** Closes the connections that have no request in flight. */
  closeIdle(): void {
    for (const connection of this.#open) if (!connection.busy) connection.destroy();
  }

  closeAll(): void {
    for (const connection of this.#open) connection.destroy();
  }
}
