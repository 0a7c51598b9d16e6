/** The current state of every deciding row, in memory: docs/formats/fresh-rows.md. */
import { createHash } from 'node:crypto';
import { assertDefined } from '../../../core/ids.ts';
import type { Row, RowRef } from '../../database/contract.ts';

/** The state of a row that does not exist. */
export const ABSENT = '';

/** Leaves out the MAC, so that a rotation of the seal changes no state. */
export const stateOf = (row: Pick<Row, 'version' | 'content'> | undefined): string =>
  row === undefined
    ? ABSENT
    : createHash('sha256').update(`${row.version} `).update(row.content).digest('base64url').slice(0, 22);

/** A key has one character for each byte of UTF-8, so keys compare as the stores order ids. */
export const keyOf = ({ table, id }: RowRef): string => Buffer.from(`${table} ${id}`).toString('latin1');

export function refOf(key: string): RowRef {
  const text = Buffer.from(key, 'latin1').toString();
  const space = text.indexOf(' ');
  return { table: text.slice(0, space), id: text.slice(space + 1) };
}

/** Twice the number of rows in a full page. */
const MAX_ITEMS = 2000;

/** Beyond this many changed keys, remembering them costs more than storing all states. */
const MAX_CHANGED = 50_000;

/** A sorted map. It has pages, so that an insert is cheap. */
export class StateMap {
  /** Each page has keys in order, each followed by its state. None is empty. */
  readonly #pages: string[][];
  #changed: Set<string> | undefined = new Set();

  constructor(pages: readonly string[][] = []) {
    this.#pages = pages.filter((page) => page.length > 0);
  }

  /** Returns the keys that were set since the last call, or undefined if they were too many. */
  takeChanged(): ReadonlySet<string> | undefined {
    const changed = this.#changed;
    this.#changed = new Set();
    return changed;
  }

  get(key: string): string {
    const { items, at } = this.#find(key);
    return items[at] === key ? itemAt(items, at + 1) : ABSENT;
  }

  set(key: string, state: string): void {
    const { number, items, at } = this.#find(key);
    const found = items[at] === key ? 2 : 0;
    if (state === ABSENT) items.splice(at, found);
    else items.splice(at, found, key, state);
    const parts = items.length > MAX_ITEMS ? [items, items.splice(MAX_ITEMS / 2)] : [items];
    this.#pages.splice(number, 1, ...parts.filter((part) => part.length > 0));
    if ((this.#changed?.add(key).size ?? 0) > MAX_CHANGED) this.#changed = undefined;
  }

  /** Yields the keys from `first` on. The map MUST NOT change meanwhile. */
  *keysFrom(first: string): Generator<string> {
    for (let { number, at } = this.#find(first); number < this.#pages.length; number++, at = 0)
      for (const items = this.#items(number); at < items.length; at += 2) yield itemAt(items, at);
  }

  #items(number: number): string[] {
    return this.#pages[number] ?? [];
  }

  #find(key: string) {
    const number = Math.max(0, countWhile(this.#pages.length, (i) => itemAt(this.#items(i), 0) <= key) - 1);
    const items = this.#items(number);
    return { number, items, at: 2 * countWhile(items.length / 2, (i) => itemAt(items, 2 * i) < key) };
  }
}

const itemAt = (items: readonly string[], at: number): string => assertDefined(items[at], 'item');

/** Binary search: returns how many leading indexes pass the test. */
function countWhile(length: number, passes: (index: number) => boolean): number {
  let [low, high] = [0, length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (passes(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
