/**
 * Limits the requests in flight on one connection (RFC 9112, section 9.3.2, "Pipelining"). No SDK pipelines
 * requests. Node parses all requests in a chunk at once, so without a limit a client could starve all others
 * by sending thousands and reading no response.
 */
import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

const MAX_IN_FLIGHT = 32;

/**
 * Undoes Node's own defence, which pauses the parser if a request arrives before the previous response counts
 * as sent. TLS still delivers the records that it has read, so the parser would fail with HPE_PAUSED. On a
 * busy server, that also hits clients that do not pipeline. Node has no public way to turn the defence off,
 * so test/platform/api/tls-backpressure.test.ts fails if this private field changes.
 */
function keepParsing(socket: Socket & { _paused?: boolean }): void {
  if (!socket._paused) return;
  socket._paused = false;
  socket.resume();
}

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
    keepParsing(socket);
    response.once('close', () => this.#inFlight.set(socket, (this.#inFlight.get(socket) ?? 1) - 1));
    if (response.socket === null) response.once('socket', () => process.nextTick(serve));
    else if (socket.writable) serve();
    return true;
  }
}
