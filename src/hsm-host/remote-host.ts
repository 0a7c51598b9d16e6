/** Connects to a host of HSMs on another machine, and retries until it answers. */
import { connect, type PSKCallbackNegotation, type TLSSocket } from 'node:tls';
import { addressText } from '../hsm/client/address.ts';
import type { HsmAddress } from '../hsm/client/connection.ts';
import { Backoff, defaultBackoff } from '../platform/processes/backoff.ts';
import type { HostClient } from './client.ts';
import { closeWhenIdle, readPresharedKey, tlsOptions } from './preshared-key.ts';

const HANDSHAKE_MS = 10_000;
/** Without an HSM there is no other traffic, and both ends close an idle connection (preshared-key.ts). */
const KEEP_ALIVE_MS = 20_000;

export interface RemoteHostOptions {
  readonly address: HsmAddress;
  readonly keyFile: string;
  /** The identity of this server: `serverIdentity`. */
  readonly identity: string;
  warn(event: string, facts: Readonly<Record<string, unknown>>): void;
}

/** Provides a HostClient with TLS connections. The key file is reread for every attempt. */
export class RemoteHost {
  readonly #options: RemoteHostOptions;
  readonly #backoff = new Backoff(defaultBackoff);
  /** When the last attempt ended. */
  #triedAt = 0;

  constructor(options: RemoteHostOptions) {
    this.#options = options;
  }

  /** Connects `host` now or after a pause. Never throws. */
  dial(host: HostClient): void {
    const wait = this.#backoff.next(performance.now() - this.#triedAt);
    setTimeout(() => void this.#try(host), wait).unref();
  }

  async #try(host: HostClient): Promise<void> {
    const { address, keyFile, identity, warn } = this.#options;
    try {
      const socket = await handshake(address, { psk: await readPresharedKey(keyFile), identity });
      this.#triedAt = performance.now();
      host.isAtOwnAddress = socket.remoteAddress === socket.localAddress;
      host.attach(socket);
      const keepAlive = () => host.call('identify', {}).catch(() => undefined);
      const timer = setInterval(keepAlive, KEEP_ALIVE_MS).unref();
      socket.once('close', () => clearInterval(timer));
    } catch (error) {
      this.#triedAt = performance.now();
      const problem = `The HSM machine ${addressText(address)} cannot be reached: ${(error as Error).message}`;
      if (host.problem !== problem) warn('hsm-machine-not-reached', { reason: problem });
      host.problem = problem;
      this.dial(host);
    }
  }
}

/** Resolves with a paused socket once the host has authenticated with the pre-shared key. */
function handshake(address: HsmAddress, credentials: PSKCallbackNegotation): Promise<TLSSocket> {
  const { promise, resolve, reject } = Promise.withResolvers<TLSSocket>();
  const socket = connect({
    ...address,
    ...tlsOptions,
    pskCallback: () => credentials,
    // The host has no certificate: the pre-shared key authenticates it.
    checkServerIdentity: () => undefined,
  });
  const timeout = setTimeout(() => socket.destroy(new Error('no answer')), HANDSHAKE_MS);
  socket.once('error', (error) => reject(explained(error)));
  socket.once('close', () => {
    clearTimeout(timeout);
    reject(new Error('it closed the connection'));
  });
  socket.once('secureConnect', () => {
    clearTimeout(timeout);
    // A peer may ignore the key and send any trusted certificate (RFC 8446, section 4.2.11). OpenSSL reports a
    // handshake that used the key as a resumed session.
    if (!socket.isSessionReused()) {
      socket.destroy(new Error('it sent a certificate instead of using the key'));
      return;
    }
    closeWhenIdle(socket);
    resolve(socket);
  });
  return promise;
}

const reasons: Readonly<Record<string, string>> = {
  ERR_SSL_TLSV1_ALERT_DECRYPT_ERROR: 'it has another key',
  'ERR_SSL_SSL/TLS_ALERT_HANDSHAKE_FAILURE': 'another server uses its HSMs',
  ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL:
    'it runs a version of Lockholm that is not compatible with this one',
};
const explained = (error: NodeJS.ErrnoException): Error =>
  new Error(reasons[error.code ?? ''] ?? error.code ?? error.message, { cause: error });
