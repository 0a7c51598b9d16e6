/**
 * The volume host's NBD server. It accepts clients, and authenticates each by TLS with a pre-shared key (RFC
 * 8446, section 2.2). The key determines the one attached volume that the client may open.
 */
import { constants } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { createSecureContext, TLSSocket } from 'node:tls';
import { ConnectionLimit, sourceOf } from '@lockholm/base/net/connection-limit';
import { listenOptions, peerAddress } from '@lockholm/base/net/dual-stack';
import { LISTENER_GROUPS } from '@lockholm/base/net/tls-options';
import { asParty, SERVER_PARTY } from '@lockholm/base/scheduling/party';
import { errorOrigin, type Log } from '@lockholm/base/wire/process-log';
import type { Attachment, Attachments, Holder } from '../attachments.ts';
import { VolumeError } from '../errors.ts';
import { Channel, Disconnect } from './channel.ts';
import { greet, negotiate } from './handshake.ts';
import { type Observer, Transmission } from './transmission.ts';

export interface NbdAddress {
  readonly host: string;
  readonly port: number;
}

const HANDSHAKE_MS = 10_000;
const CLOSE_MS = 1_000;
const KEEP_ALIVE_MS = 30_000;
/** How long a failure stays in the list of problems. */
const FAILURE_MS = 10 * 60_000;
const MAX_CONNECTIONS_PER_ATTACHMENT = 16;
const LIMITS = { total: 8192, perSource: 8192, unauthenticated: 512, unauthenticatedPerSource: 256 };

/** Listens for NBD clients, limits their connections, and collects counters and problems for `status`. */
export class NbdServer implements Observer, Disposable {
  readonly counters = { bytesRead: 0, bytesWritten: 0, failedRequests: 0, refusedConnections: 0 };
  readonly #wanted: NbdAddress;
  readonly #attachments: Attachments;
  readonly #log: Log;
  readonly #listener = createServer({ noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS });
  readonly #limit = new ConnectionLimit<Socket>(LIMITS);
  readonly #sockets = new Set<Socket>();
  /**
   * The TLS context. It MUST have no certificate and resume no session. With either, a client could complete
   * the handshake without the key of the identity that it has claimed. The key's hash is SHA-256, so the
   * cipher suite must use SHA-256 too.
   */
  readonly #context = createSecureContext({
    minVersion: 'TLSv1.3',
    ciphers: 'TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256',
    ecdhCurve: LISTENER_GROUPS,
    honorCipherOrder: true,
    secureOptions: constants.SSL_OP_NO_TICKET,
  });
  #listening: Promise<unknown> | undefined;
  readonly #problems = new Map<string, string>();

  constructor(address: NbdAddress, attachments: Attachments, log: Log) {
    this.#wanted = address;
    this.#attachments = attachments;
    this.#log = log;
    this.#listener.on('connection', (socket) => void this.#accept(socket));
    this.#listener.on('error', (error) => this.#listener.listening && this.reportFailure(error));
  }

  /** The port is 0 until the server listens. */
  get address(): NbdAddress {
    return { host: this.#wanted.host, port: (this.#listener.address() as AddressInfo | null)?.port ?? 0 };
  }

  get problems(): Iterable<string> {
    return this.#problems.values();
  }

  /** Starts to listen, unless it does already. After a failure, the next call tries again. */
  async listen(): Promise<void> {
    this.#listening ??= once(this.#listener.listen(listenOptions(this.#wanted)), 'listening').catch(
      ({ code }) => {
        const { host, port } = this.#wanted;
        const problem = `volumes cannot be served on port ${port} of ${host} (${code}): choose another address with --volume-listen`;
        this.#listening = undefined;
        this.#problems.set('listen', problem);
        throw new VolumeError('internal', problem);
      },
    );
    await this.#listening;
    this.#problems.delete('listen');
  }

  reportFailure(error: unknown): void {
    const origin = errorOrigin(error);
    if (this.addProblem(`a request to a volume failed (${origin.error})`))
      this.#log('nbd-request-failed', origin);
  }

  /** Lists a failure among the problems for ten minutes. Returns false if it is listed already. */
  addProblem(failure: string): boolean {
    if (this.#problems.has(failure)) return false;
    this.#problems.set(failure, `${failure}: check the server log and the disk`);
    setTimeout(() => this.#problems.delete(failure), FAILURE_MS).unref();
    return true;
  }

  [Symbol.dispose](): void {
    this.#listener.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  async #accept(socket: Socket): Promise<void> {
    if (!this.#limit.add(socket, sourceOf(peerAddress(socket)))) return;
    this.#sockets.add(socket);
    const deadline = setTimeout(() => socket.destroy(), HANDSHAKE_MS);
    socket.once('close', () => {
      clearTimeout(deadline);
      this.#limit.remove(socket);
      this.#sockets.delete(socket);
    });
    let channel = new Channel(socket);
    let attachment: Attachment | undefined;
    try {
      const flags = await greet(channel);
      [channel, attachment] = await this.#authenticate(channel.release());
      this.#limit.authenticate(socket);
      const extensions = await negotiate(channel, attachment, flags);
      clearTimeout(deadline);
      const transmission = new Transmission(channel, attachment, extensions, this);
      // Schedule the connection's work under the account that writes the volume, so that accounts take turns.
      await asParty(attachment.image.writer ?? SERVER_PARTY, () => transmission.run());
    } catch (error) {
      if (attachment === undefined) this.counters.refusedConnections += 1;
      if (!(error instanceof Disconnect)) this.reportFailure(error);
    }
    if (socket.destroyed) return;
    channel.socket.destroySoon();
    setTimeout(() => socket.destroy(), CLOSE_MS).unref();
  }

  /**
   * Runs the TLS handshake. Resolves once the client has authenticated with a key that is neither revoked
   * nor suspended.
   */
  async #authenticate(socket: Socket): Promise<[Channel, Attachment]> {
    const handshake: { identity: string; claimed?: Holder | undefined; isDone?: true } = { identity: '' };
    const pskCallback = (_: unknown, identity: string): Buffer | null => {
      handshake.identity = identity;
      handshake.claimed = this.#attachments.findHolder(identity);
      return handshake.claimed?.psk ?? this.#attachments.findEndProof(identity) ?? null;
    };
    const options = { isServer: true, secureContext: this.#context, pskCallback };
    const secure = new TLSSocket(socket, options);
    const channel = new Channel(secure);
    secure.once('secure', () => {
      handshake.isDone = true;
      channel.wake();
    });
    await channel.until(() => handshake.isDone === true);
    const { identity, claimed } = handshake;
    const isCurrent = claimed !== undefined && this.#attachments.findHolder(identity) === claimed;
    if (!isCurrent || claimed.attachment.connections.size >= MAX_CONNECTIONS_PER_ATTACHMENT) {
      secure.destroy();
      throw new Disconnect();
    }
    const { attachment } = claimed;
    attachment.connections.set(secure, claimed);
    secure.once('close', () => attachment.connections.delete(secure));
    return [channel, attachment];
  }
}
