/**
 * Sends HTTPS requests to external key store (XKS) proxies, which are not trusted. Each request has one
 * deadline and a size limit on its reply, and follows no redirects.
 *
 * Tenants choose these hosts, so each must be in the operator's allow list. The connections are always
 * direct: a forward proxy would resolve the name itself, and could reach the private addresses that
 * `allowedAddresses` refuses.
 */
import { hash } from 'node:crypto';
import type { ClientRequest, OutgoingHttpHeaders } from 'node:http';
import type { RequestOptions } from 'node:https';
import { isIP, type LookupFunction } from 'node:net';
import type { Duplex } from 'node:stream';
import { createSecureContext, getCACertificates, type SecureContext } from 'node:tls';
import { DIRECT, type Route, startRequest, TlsAgent } from '@lockholm/base/net/outgoing';
import { TLS12_LIMITS } from '@lockholm/base/net/tls-options';
import type { AllowedProxy } from '@lockholm/platform/service/platform';
import { allowedAddresses } from './addresses.ts';
import { ProxyFailure } from './failures.ts';

/** AWS's deadline for one call. It includes resolving the name, connecting and the TLS handshake. */
const DEADLINE_MS = 250;
/** The longest valid reply, that of an encryption, has about 6 KiB. */
const MAX_REPLY_BYTES = 16 * 1024;
const IDLE_MS = 30_000;
const MAX_IDLE_CONNECTIONS = 1024;
/** The entry that a `--dev` server assumes for an unlisted host: port 443 of its public addresses. */
const DEV_ENTRY: AllowedProxy = {
  host: '',
  networks: [],
  port: undefined,
  ca: undefined,
  timeoutMs: undefined,
};

export interface Network {
  /** Returns the current value of the setting `xks-allow-list`. */
  allowList(): readonly AllowedProxy[];
  /** Whether the server runs with `--dev`, and so needs no allow list. */
  readonly isDev?: boolean;
  resolve(host: string): Promise<readonly string[]>;
  /** Returns whether the server is a restored copy in a restore drill. Such a server calls no proxy. */
  isDrill(): boolean;
}

export interface ProxyRequest {
  /** In lower case. */
  readonly host: string;
  readonly path: string;
  readonly body: string;
  /**
   * Requests with the same value share connections. If it is undefined, the request has a connection of its
   * own.
   */
  readonly pool: string | undefined;
  /** Returns the signed headers of the request. `authority` is the value of its Host header. */
  sign(authority: string): OutgoingHttpHeaders;
}

export interface ProxyReply {
  readonly status: number;
  readonly body: Buffer;
}

type Options = Omit<RequestOptions, 'agent'> & {
  readonly pool: string;
  readonly secureContext: SecureContext;
};

/**
 * An HTTPS agent with a separate connection pool for each value of `pool`. It never queues a request, so a
 * slow proxy or key does not delay others.
 */
class Pools extends TlsAgent {
  readonly #maxIdle: number;

  constructor(route: Route, maxIdle: number) {
    // Cache no TLS sessions, because a resumed session would skip the check of the certificate.
    super({ keepAlive: true, timeout: IDLE_MS, maxCachedSessions: 0 }, route, undefined);
    this.#maxIdle = maxIdle;
  }

  override getName({ pool }: Options): string {
    return pool;
  }

  /**
   * Keeps an idle socket. At the limit, it evicts a socket from the largest pool, so that one tenant cannot
   * force a new handshake on every call of the others.
   */
  override keepSocketAlive(socket: Duplex) {
    const pools = Object.values(this.freeSockets).map((each) => each ?? []);
    if (pools.reduce((sum, { length }) => sum + length, 0) >= this.#maxIdle) {
      const largest = pools.reduce((a, b) => (b.length > a.length ? b : a));
      const oldest = largest.find(({ destroyed }) => !destroyed);
      if (oldest === undefined) return false;
      oldest.destroy();
    }
    return super.keepSocketAlive(socket);
  }
}

/** The proxy closed an idle connection just as it was reused. */
class StaleConnection extends Error {}

interface Trust {
  /**
   * The CAs of the host's entry in the allow list, or else the default ones, which follow
   * NODE_EXTRA_CA_CERTS.
   */
  readonly authorities: string | readonly string[];
  readonly id: string;
  readonly secureContext: SecureContext;
}

/** Posts requests to proxies, applying the operator's allow list for hosts, addresses, ports and CAs. */
export class ProxyTransport {
  readonly #network: Network;
  readonly #route: Route = { ...DIRECT, hosts: (host) => this.#entryOf(host) !== undefined };
  readonly #pools: Pools;
  readonly #trust = new WeakMap<AllowedProxy, Trust>();

  constructor(network: Network, maxIdle = MAX_IDLE_CONNECTIONS) {
    this.#network = network;
    this.#pools = new Pools(this.#route, maxIdle);
  }

  /** Returns the reply, whatever its status. Rejects with ProxyFailure, at the latest at the deadline. */
  async post(asked: ProxyRequest): Promise<ProxyReply> {
    if (this.#network.isDrill()) throw new ProxyFailure('unreachable', 'the server is not promoted');
    // Look the host up for every request, so that its removal from the list also ends the use of open
    // connections.
    const entry = this.#entryOf(asked.host);
    if (entry === undefined)
      throw new ProxyFailure('unlisted', `add this line to the file of xks-allow-list: ${asked.host}: {}`);
    const options = this.#options(asked, entry);
    const deadline = performance.now() + (entry.timeoutMs ?? DEADLINE_MS);
    const url = URL.parse(`https://${isIP(asked.host) === 6 ? `[${asked.host}]` : asked.host}`);
    if (url === null) throw new ProxyFailure('unreachable', 'its name has no address');
    const attempt = (agent = new TlsAgent({}, this.#route, undefined)) =>
      exchange(startRequest(url, agent, options), asked.body, deadline);
    try {
      return await attempt(asked.pool === undefined ? undefined : this.#pools);
    } catch (error) {
      if (!(error instanceof StaleConnection)) throw error;
      // No call of the XKS proxy API changes anything, so a second attempt is safe.
      return attempt();
    }
  }

  /** Whether the server may call this host. */
  isListed(host: string): boolean {
    return this.#entryOf(host) !== undefined;
  }

  close(): void {
    this.#pools.destroy();
  }

  #entryOf(host: string): AllowedProxy | undefined {
    const entry = this.#network.allowList().find((each) => each.host === host);
    return entry ?? (this.#network.isDev ? DEV_ENTRY : undefined);
  }

  #options({ host, path, pool, sign }: ProxyRequest, entry: AllowedProxy): Options {
    // Check a literal IP address here, because Node does not call `lookup` for it.
    if (isIP(host) !== 0) allowedAddresses([host], entry);
    const port = entry.port ?? 443;
    const { id, secureContext } = this.#trustOf(entry);
    return {
      method: 'POST',
      // Pass the host as it was given. `URL` would rewrite a name such as 0x7f.1 as an address, for which
      // Node skips `lookup`.
      hostname: host,
      port,
      path,
      headers: sign(port === 443 ? host : `${host}:${port}`),
      lookup: this.#checkedLookup(entry),
      secureContext,
      rejectUnauthorized: true,
      // A connection is not reused after the entry or the CAs that allowed it have changed.
      pool: `${pool} ${host} ${id}`,
    };
  }

  /**
   * Returns a DNS lookup that yields only allowed addresses. The socket connects to exactly those addresses,
   * which defeats DNS rebinding.
   */
  #checkedLookup(entry: AllowedProxy): LookupFunction {
    return (host, { all }, done) =>
      void this.#network
        .resolve(host)
        .then((found) =>
          allowedAddresses(found, entry).map((address) => ({ address, family: isIP(address) })),
        )
        .then(
          (found) => (all ? done(null, found) : done(null, found[0]?.address ?? '', found[0]?.family)),
          (error) => done(error, []),
        );
  }

  #trustOf(entry: AllowedProxy): Trust {
    const authorities = entry.ca ?? getCACertificates();
    const known = this.#trust.get(entry);
    if (known?.authorities === authorities) return known;
    const trust = {
      authorities,
      id: hash('sha256', JSON.stringify([entry, authorities])),
      secureContext: createSecureContext({ minVersion: 'TLSv1.2', ca: entry.ca, ...TLS12_LIMITS }),
    };
    this.#trust.set(entry, trust);
    return trust;
  }
}

/** Makes one attempt. `deadline` is a value of `performance.now()`. */
function exchange(call: ClientRequest, body: string, deadline: number): Promise<ProxyReply> {
  return new Promise((resolve, reject) => {
    /** The failure that an error of the connection means at this stage. */
    let stage: 'unreachable' | 'tls' | 'malformed' = 'unreachable';
    const fail = (error: Error): void => {
      clearTimeout(timer);
      call.destroy();
      reject(error);
    };
    const timer = setTimeout(() => fail(new ProxyFailure('timeout')), deadline - performance.now());
    const broke = (error: NodeJS.ErrnoException): void => {
      const isUnparsable = error.code?.startsWith('HPE_') === true;
      if (call.reusedSocket && stage === 'unreachable' && !isUnparsable) fail(new StaleConnection());
      else fail(new ProxyFailure(isUnparsable ? 'malformed' : stage, error.message));
    };
    call.on('error', broke).on('socket', (socket) => {
      if (call.reusedSocket) return;
      socket.once('connect', () => {
        stage = 'tls';
      });
      socket.once('secureConnect', () => {
        stage = 'unreachable';
      });
    });
    call.on('response', (reply) => {
      stage = 'malformed';
      const chunks: Buffer[] = [];
      let size = 0;
      reply.on('error', broke).on('data', (chunk: Buffer) => {
        size += chunk.length;
        if (size > MAX_REPLY_BYTES) fail(new ProxyFailure('malformed', 'the reply is too large'));
        else chunks.push(chunk);
      });
      reply.on('end', () => {
        clearTimeout(timer);
        resolve({ status: reply.statusCode ?? 0, body: Buffer.concat(chunks) });
      });
    });
    call.end(body);
  });
}
