/**
 * The base of views that keep the latest value for each name, such as the last use of each key. Only values recorded
 * since the last flush are held in memory.
 */
import type { JsonObject } from '../../../core/json.ts';
import type { Inventory } from './inventory.ts';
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
  readonly #inventory: Inventory;

  constructor(node: string, inventory: Inventory, form: LatestForm<T>) {
    this.#inventory = inventory;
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

  /** Returns the latest value in this node's memory or in any node's row. Rejects with RowError if one is forged, older or missing. */
  async get(rows: ViewRows, name: string): Promise<T | undefined> {
    const { rowPrefix, parse } = this.#form;
    const prefix = rowPrefix(name);
    if (prefix === undefined) return undefined;
    let last = later(this.#recent.get(name), this.#flushing.get(name));
    // No guess is safe: a policy can allow or deny by an early time as well as by a late one.
    for (const value of (await this.#inventory.readAll(rows, prefix)).values())
      last = later(last, parse(value));
    // A newer value may have been recorded while the rows were read.
    return later(last, this.#recent.get(name));
  }

  /** Returns the changes to write. `commitFlush` then discards them; `abortFlush` keeps them for the next flush. */
  async beginFlush(rows: ViewRows): Promise<readonly ViewRowChange[]> {
    this.#flushing = this.#recent;
    this.#recent = new Map();
    const changes: ViewRowChange[] = [];
    for (const [name, value] of this.#flushing) {
      const prefix = this.#form.rowPrefix(name);
      if (prefix !== undefined) changes.push(await this.#inventory.put(rows, prefix + this.#node, value));
    }
    return changes;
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
