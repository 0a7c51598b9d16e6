/**
 * Limits the requests in flight on one connection (RFC 9112, section 9.3.2, "Pipelining"). No SDK pipelines
 * requests. Node parses all requests in a chunk at once, so without a limit a client could starve all others
 * by sending thousands and reading no response.
 */
import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

const MAX_IN_FLIGHT = 32;

/** Counts a request against its socket until its response closes. */
export class PipeliningLimit {
  readonly #inFlight = new WeakMap<Socket, number>();

  /**
   * Calls `serve` once all earlier responses on the connection are sent, so that only one is held in memory.
   * A request that follows the connection's last response is never served (RFC 9112, section 9.6).
   * If the request exceeds the limit, closes the connection and returns false.
   */
  enqueue(socket: Socket, response: ServerResponse, serve: () => void): boolean {
    if (socket.destroyed) return false;
    const count = (this.#inFlight.get(socket) ?? 0) + 1;
    if (count > MAX_IN_FLIGHT) {
      socket.destroy();
      return false;
    }
    this.#inFlight.set(socket, count);
    response.once('close', () => this.#inFlight.set(socket, (this.#inFlight.get(socket) ?? 1) - 1));
    if (response.socket === null) response.once('socket', () => process.nextTick(serve));
    else if (socket.writable) serve();
    return true;
  }
}
