/**
 * The port where clients connect to an HSM. Connections are passed to the HSM before anything is read from
 * them.
 */
import { createServer, type Server, type Socket } from 'node:net';
import { listenOptions } from '@lockholm/base/net/dual-stack';

export interface ClientPortOptions {
  readonly address: string;
  readonly port: number;
  /** Receives each accepted socket, which is paused. */
  connected(socket: Socket): void;
  /** Called with a message for the tenant if listening fails, and with an empty string once it succeeds. */
  problem(text: string): void;
}

const RETRY_MS = 2_000;

/** Listens until it is closed. If the address is unavailable, it retries every two seconds. */
export class ClientPort {
  readonly #options: ClientPortOptions;
  #server: Server | undefined;
  #retry: NodeJS.Timeout | undefined;
  #closed = false;

  constructor(options: ClientPortOptions) {
    this.#options = options;
    this.#listen();
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#retry);
    this.#server?.close();
  }

  #listen(): void {
    const { address, port, connected, problem } = this.#options;
    const server = createServer({ pauseOnConnect: true }, connected);
    this.#server = server;
    server.on('error', (error: NodeJS.ErrnoException) => {
      server.close();
      if (this.#closed) return;
      problem(`No client can connect: the HSM cannot listen on ${address}:${port} (${error.code}).`);
      this.#retry = setTimeout(() => this.#listen(), RETRY_MS).unref();
    });
    server.listen(listenOptions({ host: address, port }), () => problem(''));
  }
}
