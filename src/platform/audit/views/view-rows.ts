/**
 * The table `last-usage` stores data derived from the journal, so that startup need not read all of it. See
 * docs/formats/journal.md, "Derived rows".
 */

import { hash } from 'node:crypto';
import { assertDefined } from '../../../core/ids.ts';
import type { JsonObject } from '../../../core/json.ts';
import { LruCache, MIB, smallValue } from '../../../core/lru-cache.ts';
import { retryConflicts } from '../../database/conflict.ts';
import type { Row, Store } from '../../database/contract.ts';
import { macText } from '../../database/row-content.ts';
import type { MacFacts, RowAuthenticator } from '../../database/rows-contract.ts';
import { scanPages } from '../../database/scan-all.ts';

const TABLE = 'last-usage';
const CHUNK = 500;
/** A huge MAC would fail the whole message to the engine, which other rows share. */
const MAX_MAC_BYTES = 64;

export interface ViewRow {
  readonly id: string;
  /** Undefined if the row is not authentic. Readers MUST NOT take that to mean that nothing happened. */
  readonly value: JsonObject | undefined;
}

/**
 * A value of undefined removes the row. Changes are written in order, so the last is durable only if all others are.
 */
export type ViewRowChange = readonly [id: string, value: JsonObject | undefined];

/** The MAC covers a hash of the content, because a row can be larger than a message to the engine. */
const hashed = <T extends MacFacts>(row: T) => ({ ...row, content: hash('sha256', row.content, 'buffer') });

/** Returns what the MAC of a row of any table covers. */
export const viewRowFacts = (row: Row): Row => (row.table === TABLE ? hashed(row) : row);

/** Reads and writes the rows with their MACs. Methods reject if the store or the engine fails. */
export class ViewRows {
  /** Called whenever a row is read that is not authentic, or rows are found to be missing or older. */
  onUnauthentic: (id: string) => void = () => undefined;
  readonly #store: Store;
  readonly #authenticator: RowAuthenticator;
  /** A policy can test the last usage in every call, so an unchanged row is verified only once. */
  readonly #verified = new LruCache<true>({ bytes: 4 * MIB, sizeOf: smallValue });

  constructor(parts: { readonly store: Store; readonly authenticator: RowAuthenticator }) {
    this.#store = parts.store;
    this.#authenticator = parts.authenticator;
  }

  /** Returns undefined if the row is missing. */
  async get(id: string): Promise<ViewRow | undefined> {
    const row = await this.#store.get(TABLE, id);
    return row && this.#decode(row);
  }

  /** Yields the rows whose id begins with `prefix`. */
  scan(prefix: string): AsyncGenerator<ViewRow> {
    return scanPages(async (options) =>
      Promise.all((await this.#store.scan(TABLE, prefix, options)).map((row) => this.#decode(row))),
    );
  }

  /** Returns the ids of the rows under `prefix` that are not authentic. */
  async findUnauthentic(prefix: string): Promise<readonly string[]> {
    const ids: string[] = [];
    for await (const { id, value } of this.scan(prefix)) if (value === undefined) ids.push(id);
    return ids;
  }

  /** Writes the changes in several commits if needed, and retries conflicts. */
  async write(changes: readonly ViewRowChange[]): Promise<void> {
    for (let at = 0; at < changes.length; at += CHUNK)
      await retryConflicts(() => this.#commit(changes.slice(at, at + CHUNK)));
  }

  async #decode(row: Row): Promise<ViewRow> {
    const { id, content } = row;
    if (await this.#isAuthentic(row)) return { id, value: JSON.parse(Buffer.from(content).toString()) };
    this.onUnauthentic(id);
    return { id, value: undefined };
  }

  async #isAuthentic(row: Row): Promise<boolean> {
    if (row.mac.length === 0 || row.mac.length > MAX_MAC_BYTES) return false;
    const covered = hashed(row);
    const name = `${row.version} ${macText(row)} ${covered.content.toString('base64')} ${row.id}`;
    if (this.#verified.get(name)) return true;
    const isValid = (await this.#authenticator.verify([covered]))[0] === true;
    if (isValid) this.#verified.set(name, true);
    return isValid;
  }

  async #commit(changes: readonly ViewRowChange[]): Promise<void> {
    const rows = await Promise.all(changes.map(([id]) => this.#store.get(TABLE, id)));
    const unsigned: Omit<Row, 'mac'>[] = [];
    const gone: Omit<Row, 'mac' | 'content'>[] = [];
    for (const [position, [id, value]] of changes.entries()) {
      const version = rows[position]?.version ?? 0;
      if (value !== undefined)
        unsigned.push({
          table: TABLE,
          id,
          version: version + 1,
          content: Buffer.from(JSON.stringify(value)),
        });
      else if (version > 0) gone.push({ table: TABLE, id, version });
    }
    const macs = await this.#authenticator.authenticate(unsigned.map(hashed));
    const put = unsigned.map((row, i) => ({ ...row, mac: assertDefined(macs[i], 'MAC') }));
    if (put.length > 0 || gone.length > 0) await this.#store.commit({ put, delete: gone });
  }
}
