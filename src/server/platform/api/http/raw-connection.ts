/**
 * Serves an HTTP connection on a fast path that bypasses the streams of node:http. The fast path works as
 * long as each request arrives in a single chunk (raw-request.ts). At the first request that does not,
 * node:http takes over the connection permanently.
 */
import type { Socket } from 'node:net';
import { tlsVersionOf } from './http-server.ts';
import type { RawAnswer } from './raw-answer.ts';
import { type RawRequest, readRawRequest } from './raw-request.ts';

/** How long a closing connection keeps discarding input. */
const LINGER_MS = 1000;

export interface RawConnectionOptions {
  /** The maximum size of the request line and headers, in bytes. */
  readonly headerBytes: number;
  /** Timeouts for the start of the first request, for the client to read a response, and between requests. */
  readonly headersMs: number;
  readonly requestMs: number;
  readonly keepAliveMs: number;
  /**
   * Returns false to leave the request to node:http. Otherwise it MUST call the connection's `answer` once.
   */
  serve(request: RawRequest, connection: RawConnection): boolean;
  /** Passes a socket with unread data to node:http. */
  handOver(socket: Socket): void;
}

/** Serves one request at a time on a socket, and pauses reading if the next one arrives early. */
export class RawConnection {
  readonly socket: Socket;
  readonly #options: RawConnectionOptions;
  /** Called when the socket is closed or handed over to node:http. */
  readonly #onDetach: () => void;
  readonly #sourceIp: string;
  readonly #tlsVersion: string | undefined;
  /** `answered`: the response is written, but has not drained yet. */
  #state: 'idle' | 'serving' | 'answered' = 'idle';
  /** Bytes that arrived while a request was being served. */
  #held: Buffer | undefined;
  /** Whether the client has half-closed the connection. */
  #ended = false;

  constructor(socket: Socket, options: RawConnectionOptions, onDetach: () => void) {
    this.socket = socket;
    this.#options = options;
    this.#onDetach = onDetach;
    this.#sourceIp = socket.remoteAddress ?? '';
    this.#tlsVersion = tlsVersionOf(socket);
    socket.setTimeout(options.headersMs);
    socket.on('data', this.#receive).on('end', this.#end).on('timeout', this.#onTimeout);
    socket.on('error', this.destroy).on('close', onDetach);
  }

  get busy(): boolean {
    return this.#state !== 'idle';
  }

  answer({ text, encoding, last }: RawAnswer): void {
    const socket = this.socket;
    if (socket.destroyed) return;
    this.#state = 'answered';
    if (last) {
      socket.write(text, encoding);
      this.#finish();
    } else if (socket.write(text, encoding)) this.#serveNext();
    else {
      socket.setTimeout(this.#options.requestMs);
      socket.once('drain', () => this.#serveNext());
    }
  }

  readonly destroy = (): void => {
    this.socket.destroy();
  };

  readonly #receive = (chunk: Buffer): void => {
    if (this.busy) {
      this.socket.pause();
      this.#held = chunk;
      return;
    }
    const { headerBytes, serve } = this.#options;
    const request = readRawRequest(chunk, this.#sourceIp, headerBytes, this.#tlsVersion);
    this.#state = 'serving';
    if (request === undefined || !serve(request, this)) this.#handOver(chunk);
  };

  /** Continues with the next request, which may have arrived already. */
  #serveNext(): void {
    const { keepAliveMs } = this.#options;
    const chunk = this.#held;
    this.#state = 'idle';
    if (this.socket.timeout !== keepAliveMs) this.socket.setTimeout(keepAliveMs);
    if (chunk !== undefined) {
      this.#held = undefined;
      this.socket.resume();
      this.#receive(chunk);
    } else if (this.#ended) this.socket.end();
  }

  /**
   * Performs a lingering close: discards input for a moment after the response is sent. Closing with unread
   * data could reset the connection and lose the response (RFC 9112, section 9.6).
   */
  #finish(): void {
    const socket = this.socket;
    socket.setTimeout(this.#options.requestMs);
    socket.off('data', this.#receive).resume();
    socket.end(() => {
      const timer = setTimeout(this.destroy, LINGER_MS).unref();
      socket.once('close', () => clearTimeout(timer));
    });
  }

  #handOver(chunk: Buffer): void {
    const socket = this.socket;
    this.#onDetach();
    socket.off('data', this.#receive).off('end', this.#end).off('timeout', this.#onTimeout);
    socket.off('error', this.destroy).off('close', this.#onDetach);
    socket.setTimeout(0);
    socket.pause();
    socket.unshift(chunk);
    this.#options.handOver(socket);
    socket.resume();
  }

  readonly #end = (): void => {
    this.#ended = true;
    if (!this.busy) this.socket.end();
  };
  /** Closes a connection whose client is idle or does not read. A running operation never times out. */
  readonly #onTimeout = (): void => {
    if (this.#state !== 'serving') this.destroy();
  };
}
