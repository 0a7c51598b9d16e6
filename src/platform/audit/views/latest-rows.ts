/**
 * The base of views that keep the latest value for each name, such as the last use of each key. Only values recorded
 * since the last flush are held in memory.
 */
import type { JsonObject } from '../../../core/json.ts';
import { RowError } from '../../database/rows-contract.ts';
import type { ViewRowChange, ViewRows } from './view-rows.ts';

export type Dated = JsonObject & {
  /** Milliseconds since the epoch. */
  readonly time: number;
};

export interface LatestForm<T extends Dated> {
  /** Returns the row id prefix for `name`, to which the node name is appended, or undefined if `name` is not stored. */
  readonly rowPrefix: (name: string) => string | undefined;
  /** Returns undefined for a malformed row. */
  readonly parse: (row: JsonObject) => T | undefined;
}

/** Each node writes its own row for a name, and reads merge the rows of all nodes. */
export class LatestRows<T extends Dated> {
  #recent = new Map<string, T>();
  /** The values of the flush in progress. */
  #flushing: ReadonlyMap<string, T> = new Map();
  readonly #node: string;
  readonly #form: LatestForm<T>;

  constructor(node: string, form: LatestForm<T>) {
    this.#node = node;
    this.#form = form;
  }

  get size(): number {
    return this.#recent.size;
  }

  record(name: string, value: T): void {
    const known = this.#recent.get(name);
    if (known === undefined || known.time <= value.time) this.#recent.set(name, value);
  }

  /** Returns the latest value in this node's memory or in any node's row. Rejects with RowError if one is not authentic. */
  async get(rows: ViewRows, name: string): Promise<T | undefined> {
    const { rowPrefix, parse } = this.#form;
    const prefix = rowPrefix(name);
    if (prefix === undefined) return undefined;
    let last = later(this.#recent.get(name), this.#flushing.get(name));
    for await (const { id, value } of rows.scan(prefix)) {
      // No guess is safe: a policy can allow or deny by an early time as well as by a late one.
      if (value === undefined)
        throw new RowError(`row last-usage ${id} is not authentic: restart the server to rebuild it`);
      last = later(last, parse(value));
    }
    // A newer value may have been recorded while the rows were read.
    return later(last, this.#recent.get(name));
  }

  /** Returns the changes to write. `commitFlush` then discards them; `abortFlush` keeps them for the next flush. */
  beginFlush(): readonly ViewRowChange[] {
    this.#flushing = this.#recent;
    this.#recent = new Map();
    return [...this.#flushing].flatMap(([name, value]): readonly ViewRowChange[] => {
      const prefix = this.#form.rowPrefix(name);
      return prefix === undefined ? [] : [[`${prefix}${this.#node}`, { ...value }]];
    });
  }
  commitFlush(): void {
    this.#flushing = new Map();
  }
  abortFlush(): void {
    this.#recent = new Map([...this.#flushing, ...this.#recent]);
    this.#flushing = new Map();
  }
}

function later<T extends Dated>(a: T | undefined, b: T | undefined): T | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return b.time > a.time ? b : a;
}
