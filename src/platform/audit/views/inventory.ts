/**
 * Lists the rows of the views with their serial numbers, so that a removed or older one is noticed. The position row has
 * the serial numbers of the lists. A flush writes rows, lists and position in that order, so a row may be newer than
 * its listing, but never older. A newer one must be from a run that the position names, and not from a copy of the
 * server. See docs/formats/journal.md, "Derived rows".
 */
import { hash, randomBytes } from 'node:crypto';
import type { JsonObject } from '../../../core/json.ts';
import { RowError } from '../../database/rows-contract.ts';
import type { ViewRowChange, ViewRows } from './view-rows.ts';

export type Serials = Readonly<Record<string, number>>;
type Stamped = { readonly serial?: unknown; readonly run?: unknown };
type List = { readonly serial: number; readonly run: string; readonly topics: Record<string, Serials> };

/** The next flush lists what a killed run has left behind, so only a series of kills needs more than two. */
const KEPT_RUNS = 64;

export const positionId = (node: string): string => `position/${node}`;
const runsIn = (position: JsonObject | undefined) => (position?.runs ?? []) as readonly string[];

const nameOf = (text: string): string => hash('sha256', text, 'hex').slice(0, 24);
const listOf = (topic: string): string => nameOf(topic).slice(0, 2);

/** It follows the clock, so that a row from before a rebuild is older than one from after it. */
export const nextSerial = (serial: unknown): number => Math.max(Number(serial ?? 0) + 1, Date.now());

/** The topic of a last use or of counts is the id of their row without the node. */
const topicOf = (id: string): string => id.slice(0, id.lastIndexOf('/') + 1);

export class Inventory {
  /** Identifies the rows that this object writes. */
  readonly run = randomBytes(9).toString('base64url');
  /** For the position row. It MUST be stored before the first row of this run. */
  runs: readonly string[] = [this.run];
  /** Set if the rows were derived from another history. None is then current. */
  isForeign = false;
  #serials: Serials = {};
  readonly #node: string;
  readonly #isReader: boolean;
  readonly #lists = new Map<string, List>();
  /** The lists that the flush in progress has changed. */
  readonly #flushing = new Map<string, List>();
  /** The serial numbers of the rows that `adopt` has found, until a flush lists them. */
  readonly #unlisted = new Map<string, number>();

  constructor(node: string, isReader = false) {
    this.#isReader = isReader;
    this.#node = node;
  }

  /** For the position row. It includes the flush in progress. */
  get serials(): Serials {
    const changed = this.#flushing.entries().map(([name, { serial }]) => [name, serial]);
    return { ...this.#serials, ...Object.fromEntries(changed) };
  }

  /** Begins with the serial numbers and runs of the position row. */
  load(position: JsonObject | undefined): void {
    this.#serials = (position?.inventory ?? {}) as Serials;
    this.runs = [...runsIn(position), this.run].slice(-KEPT_RUNS);
  }

  /** Returns a check for rows of a topic, which MUST be read afterwards. Their list may be lost, and they then fail it. */
  async expect(rows: ViewRows, topic: string) {
    const list = await this.#read(rows, listOf(topic));
    const listed = list?.topics[nameOf(topic)] ?? {};
    return {
      /** The serial number of a missing row is -1. */
      isCurrent: async (id: string, row: Stamped) =>
        list !== undefined && this.#fits(rows, row, listed[nameOf(id)] ?? this.#unlisted.get(id) ?? -1),
      serialOf: (id: string) => listed[nameOf(id)],
      areAll: async (found: ReadonlyMap<string, Stamped>) => {
        const byName = new Map(found.entries().map(([id, row]) => [nameOf(id), row]));
        for (const [name, serial] of Object.entries(listed))
          if (!(await this.#fits(rows, byName.get(name), serial))) return false;
        return list !== undefined;
      },
    };
  }

  /** Returns the rows under `prefix` by id. Rejects with RowError if one is forged, older or missing. */
  async readAll(rows: ViewRows, prefix: string): Promise<ReadonlyMap<string, JsonObject>> {
    const expected = await this.expect(rows, prefix);
    const stored = await Array.fromAsync(rows.scan(prefix));
    const found = new Map(stored.flatMap(({ id, value }) => (value ? [[id, value] as const] : [])));
    if (found.size === stored.length && (await expected.areAll(found))) return found;
    rows.onUnauthentic(prefix);
    throw new RowError(`a row last-usage ${prefix} is not authentic or not current, and must be rebuilt`);
  }

  /** Lists a last use or counts in the flush in progress, and returns the change that writes their row. */
  async put(rows: ViewRows, id: string, value: JsonObject): Promise<ViewRowChange> {
    const serial = nextSerial((await this.expect(rows, topicOf(id))).serialOf(id));
    this.add(topicOf(id), new Map([[id, serial]]));
    return [id, { ...value, serial, run: this.run }];
  }

  /** Makes the next flush list the existing rows under `prefix` as they are. */
  async adopt(rows: ViewRows, prefix: string): Promise<void> {
    for await (const { id, value } of rows.scan(prefix)) this.#unlisted.set(id, Number(value?.serial ?? 0));
  }

  /** MUST be called before anything is added to a flush. */
  async beginFlush(rows: ViewRows): Promise<void> {
    for (const [id, serial] of this.#unlisted) {
      const expected = await this.expect(rows, topicOf(id));
      if (await expected.isCurrent(id, { serial, run: this.run }))
        this.add(topicOf(id), new Map([[id, serial]]));
    }
  }

  /** Adds rows to the flush in progress. They MUST have passed `isCurrent`, or have been replaced as a whole. */
  add(topic: string, serials: ReadonlyMap<string, number>): void {
    const name = listOf(topic);
    const known = this.#lists.get(name);
    if (known === undefined || serials.size === 0) return;
    const { topics } = this.#flushing.getOrInsertComputed(name, () => ({
      serial: nextSerial(known.serial),
      run: this.run,
      topics: { ...known.topics },
    }));
    const added = Object.fromEntries(serials.entries().map(([id, serial]) => [nameOf(id), serial]));
    topics[nameOf(topic)] = { ...topics[nameOf(topic)], ...added };
  }

  get changes(): readonly ViewRowChange[] {
    return [...this.#flushing].map(([name, list]) => [this.#rowId(name), list]);
  }
  commitFlush(): void {
    this.#serials = this.serials;
    for (const [name, list] of this.#flushing) this.#lists.set(name, list);
    this.#flushing.clear();
    this.#unlisted.clear();
  }
  abortFlush(): void {
    this.#flushing.clear();
  }

  #rowId(name: string): string {
    return `inventory/${name}/${this.#node}`;
  }

  async #fits(rows: ViewRows, row: Stamped | undefined, listed: number): Promise<boolean> {
    const serial = row === undefined ? -1 : Number(row.serial ?? 0);
    if (serial <= listed) return serial === listed;
    if (typeof row?.run !== 'string') return false;
    if (this.runs.includes(row.run)) return true;
    // A new leader may have begun to write since a reader loaded the position.
    return this.#isReader && runsIn((await rows.get(positionId(this.#node)))?.value).includes(row.run);
  }

  /** Returns undefined if the list is missing, not authentic, or does not fit the position. */
  async #read(rows: ViewRows, name: string): Promise<List | undefined> {
    if (this.isForeign) return undefined;
    const [known, serial] = [this.#lists.get(name), this.#serials[name]];
    if (known !== undefined) return known;
    if (serial === undefined) return this.#lists.getOrInsert(name, { serial: 0, run: this.run, topics: {} });
    const list = (await rows.get(this.#rowId(name)))?.value as List | undefined;
    return list && (await this.#fits(rows, list, serial)) ? this.#lists.getOrInsert(name, list) : undefined;
  }
}
