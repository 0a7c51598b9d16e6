/**
 * Limits how many connections are open, so that idle or hostile clients cannot shut out the others. A new
 * connection displaces the oldest one that has not authenticated; an authenticated connection is never
 * displaced.
 */
import { isIPv6 } from 'node:net';
import { unmapAddress } from './dual-stack.ts';

export interface ConnectionLimits {
  readonly total: number;
  /** How many of `total` may be unauthenticated; the rest is reserved for authenticated clients. */
  readonly unauthenticated: number;
  /** How many of `total` may come from one source address. */
  readonly perSource: number;
  /** How many of `perSource` may be unauthenticated. Default: `perSource`. */
  readonly unauthenticatedPerSource?: number;
  /**
   * The limit on the protected connections of one *party*, that is, an authenticated tenant or caller.
   * Default: `total`.
   */
  readonly perParty?: number;
}

interface Closable {
  destroy(): unknown;
}

interface Source<Connection> {
  count: number;
  /** The source's unauthenticated connections, oldest first. */
  readonly unauthenticated: Set<Connection>;
}

/** Tracks open connections and enforces `ConnectionLimits` by evicting unauthenticated ones. */
export class ConnectionLimit<Connection extends Closable> {
  readonly #limits: ConnectionLimits;
  /** Maps every open connection to its source, or to undefined if no per-source limit applies. */
  readonly #open = new Map<Connection, string | undefined>();
  /** All unauthenticated connections, oldest first. */
  readonly #unauthenticated = new Set<Connection>();
  readonly #sources = new Map<string, Source<Connection>>();
  /**
   * The party (tenant or caller) that first authenticated each connection, and the number of connections of
   * each party.
   */
  readonly #partyOf = new Map<Connection, string>();
  readonly #counts = new Map<string, number>();

  constructor(limits: ConnectionLimits) {
    this.#limits = limits;
  }

  get size(): number {
    return this.#open.size;
  }

  /**
   * Counts a new connection, and destroys another one if there are too many. Returns false, and destroys the
   * new one, if only authenticated connections are left. `source` is undefined for a proxy, whose clients
   * share its address. The caller MUST call `remove` when a connection closes.
   */
  add(connection: Connection, source: string | undefined): boolean {
    const { total, unauthenticated, perSource, unauthenticatedPerSource = perSource } = this.#limits;
    const others = source === undefined ? undefined : this.#sources.get(source);
    if (
      others !== undefined &&
      (others.count >= perSource || others.unauthenticated.size >= unauthenticatedPerSource)
    )
      this.#evict(others.unauthenticated);
    else if (this.#open.size >= total || this.#unauthenticated.size >= unauthenticated)
      this.#evict(this.#unauthenticated);
    if (this.#open.size >= total || (others !== undefined && others.count >= perSource)) {
      connection.destroy();
      return false;
    }
    this.#open.set(connection, source);
    this.#unauthenticated.add(connection);
    if (source !== undefined) this.#countSource(connection, source);
    return true;
  }

  /**
   * Marks a connection as authenticated, which protects it from eviction. `party` names the tenant or caller.
   * If that party already has `perParty` protected connections, this one stays unprotected.
   */
  authenticate(connection: Connection, party = ''): void {
    if (!this.#unauthenticated.has(connection)) return;
    const count = this.#counts.get(party) ?? 0;
    if (count >= (this.#limits.perParty ?? this.#limits.total)) return;
    this.#counts.set(party, count + 1);
    this.#partyOf.set(connection, party);
    this.#forgetUnauthenticated(connection);
  }

  #forgetUnauthenticated(connection: Connection): void {
    this.#unauthenticated.delete(connection);
    const source = this.#open.get(connection);
    if (source !== undefined) this.#sources.get(source)?.unauthenticated.delete(connection);
  }

  isAuthenticated(connection: Connection): boolean {
    return !this.#unauthenticated.has(connection);
  }

  /** Stops counting a connection. It is safe to call more than once. */
  remove(connection: Connection): void {
    this.#forgetUnauthenticated(connection);
    const party = this.#partyOf.get(connection);
    if (party !== undefined) this.#counts.set(party, (this.#counts.get(party) ?? 1) - 1);
    this.#partyOf.delete(connection);
    const name = this.#open.get(connection);
    const source = name === undefined ? undefined : this.#sources.get(name);
    if (!this.#open.delete(connection) || name === undefined || source === undefined) return;
    source.count -= 1;
    if (source.count === 0) this.#sources.delete(name);
  }

  #countSource(connection: Connection, name: string): void {
    const source = this.#sources.get(name) ?? { count: 0, unauthenticated: new Set() };
    source.count += 1;
    source.unauthenticated.add(connection);
    this.#sources.set(name, source);
  }

  #evict(oldestFirst: ReadonlySet<Connection>): void {
    const [oldest] = oldestFirst;
    if (oldest === undefined) return;
    this.remove(oldest);
    oldest.destroy();
  }
}

const GROUPS = 8;
const NETWORK_GROUPS = 4;

/**
 * Maps an address to the source that it is counted under. An IPv4 address is its own source. An IPv6 address
 * counts as its /64 network, because one client usually controls all of it (RFC 6177). Likewise 127.0.0.0/8
 * is one source, because a local program can use any address in it.
 */
export function sourceOf(peer: string): string {
  const address = unmapAddress(peer);
  if (address.startsWith('127.')) return '127.0.0.0/8';
  if (!isIPv6(address)) return address;
  const [before = '', after] = address.split('::');
  const groups = before === '' ? [] : before.split(':');
  const behind = after === undefined || after === '' ? 0 : after.split(':').length;
  if (after !== undefined) {
    const last = after === '' ? [] : after.split(':');
    while (groups.length < GROUPS - behind) groups.push('0');
    groups.push(...last);
  }
  return `${groups.slice(0, NETWORK_GROUPS).join(':')}::/64`;
}
