/**
 * Gives access to the request line and headers of an HTTP request. It uses the raw header lines, because
 * Node's header object joins or drops some repeated headers.
 */

import { MIB, memoize } from '../lru-cache.ts';
import { unmapAddress } from './dual-stack.ts';

/** Caches the lower-case form of header names, since clients repeat the same few dozen. */
const lower = memoize(MIB, (name) => name.toLowerCase());

/** Above this many lines an index is built, so that looking up every name takes linear time. */
const INDEX_THRESHOLD = 32;
const NONE: readonly string[] = [];

/** The request line and headers of a request. Header names MUST be looked up in lower case. */
export class HttpHead {
  readonly method: string;
  /** The path as sent, percent-encoded and without the query. */
  readonly path: string;
  /** The query as sent, without the question mark; empty if there is none. */
  readonly query: string;
  readonly sourceIp: string;
  /** The TLS version of the connection as Node names it, such as `TLSv1.3`; undefined without TLS. */
  readonly tlsVersion: string | undefined;
  /** The header names in lower case, parallel to `values`. A name may occur more than once. */
  readonly names: readonly string[];
  readonly values: readonly string[];
  /** The values keyed by name, built on first use. */
  #index: ReadonlyMap<string, readonly string[]> | undefined;

  /** `lines` alternates names and values. */
  constructor(
    method: string,
    target: string,
    lines: readonly string[],
    sourceIp: string,
    tlsVersion?: string | undefined,
  ) {
    const query = target.indexOf('?');
    this.method = method;
    this.path = query === -1 ? target : target.slice(0, query);
    this.query = query === -1 ? '' : target.slice(query + 1);
    this.sourceIp = unmapAddress(sourceIp);
    this.tlsVersion = tlsVersion;
    const names: string[] = [];
    const values: string[] = [];
    for (let i = 0; i + 1 < lines.length; i += 2) {
      names.push(lower(lines[i] as string));
      values.push(lines[i + 1] as string);
    }
    this.names = names;
    this.values = values;
  }

  /** Whether the path is `/`. Clients that append it to an endpoint with a trailing slash send `//`. */
  get isForRoot(): boolean {
    return this.path === '/' || this.path === '//';
  }

  /** Returns the value of the first line of this name. */
  get(name: string): string | undefined {
    if (this.names.length > INDEX_THRESHOLD) return this.#indexed().get(name)?.[0];
    const at = this.names.indexOf(name);
    return at === -1 ? undefined : this.values[at];
  }

  /** Returns the values of all lines of this name, in their order. */
  all(name: string): readonly string[] {
    const { names, values } = this;
    if (names.length > INDEX_THRESHOLD) return this.#indexed().get(name) ?? NONE;
    const first = names.indexOf(name);
    if (first === -1) return NONE;
    const found = [values[first] as string];
    for (let at = names.indexOf(name, first + 1); at !== -1; at = names.indexOf(name, at + 1))
      found.push(values[at] as string);
    return found;
  }

  /** True when more than one line has this name. */
  repeats(name: string): boolean {
    if (this.names.length > INDEX_THRESHOLD) return this.all(name).length > 1;
    const at = this.names.indexOf(name);
    return at !== -1 && this.names.includes(name, at + 1);
  }

  #indexed(): ReadonlyMap<string, readonly string[]> {
    if (this.#index !== undefined) return this.#index;
    const index = new Map<string, string[]>();
    for (const [at, name] of this.names.entries()) {
      const known = index.get(name);
      const value = this.values[at] as string;
      if (known === undefined) index.set(name, [value]);
      else known.push(value);
    }
    this.#index = index;
    return index;
  }
}
