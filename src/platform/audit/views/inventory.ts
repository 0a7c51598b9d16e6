/**
 * Lists the rows of the views with their serial numbers, so that a removed or older one is noticed. The position row has
 * the serial numbers of the lists. A flush writes rows, lists and position in that order, so a row may be newer than
 * its listing, but never older. See docs/formats/journal.md, "Derived rows".
 */
import { hash } from 'node:crypto';
import type { JsonObject } from '../../../core/json.ts';
import { RowError } from '../../database/rows-contract.ts';
import type { ViewRowChange, ViewRows } from './view-rows.ts';

export type Serials = Readonly<Record<string, number>>;
type List = { readonly serial: number; readonly topics: Record<string, Serials> };

const nameOf = (text: string): string => hash('sha256', text, 'hex').slice(0, 24);
const listOf = (topic: string): string => nameOf(topic).slice(0, 2);

/** It follows the clock, so that a row from before a rebuild is older than one from after it. */
export const nextSerial = (serial: unknown): number => Math.max(Number(serial ?? 0) + 1, Date.now());

/** The topic of a last use or of counts is the id of their row without the node. */
const topicOf = (id: string): string => id.slice(0, id.lastIndexOf('/') + 1);

export class Inventory {
  #serials: Serials = {};
  readonly #node: string;
  readonly #lists = new Map<string, List>();
  /** The lists that the flush in progress has changed. */
  readonly #flushing = new Map<string, List>();
  /** The serial numbers of the rows that `adopt` has found, until a flush lists them. */
  readonly #unlisted = new Map<string, number>();

  constructor(node: string) {
    this.#node = node;
  }

  /** For the position row. It includes the flush in progress. */
  get serials(): Serials {
    const changed = this.#flushing.entries().map(([name, { serial }]) => [name, serial]);
    return { ...this.#serials, ...Object.fromEntries(changed) };
  }

  /** Begins with the serial numbers of the position row. */
  load(serials: Serials): void {
    this.#serials = serials;
  }

  /** Returns a check for rows of a topic, which MUST be read afterwards. Their list may be lost, and they then fail it. */
  async expect(rows: ViewRows, topic: string) {
    const list = await this.#read(rows, listOf(topic));
    const listed = list?.topics[nameOf(topic)] ?? {};
    return {
      /** The serial number of a missing row is -1. */
      isCurrent: (id: string, serial: unknown) =>
        list !== undefined && Number(serial ?? 0) >= (listed[nameOf(id)] ?? this.#unlisted.get(id) ?? -1),
      serialOf: (id: string) => listed[nameOf(id)],
      areAll(found: ReadonlyMap<string, unknown>): boolean {
        const serials = new Map(found.entries().map(([id, serial]) => [nameOf(id), Number(serial ?? 0)]));
        const isKept = ([name, serial]: [string, number]) => (serials.get(name) ?? -1) >= serial;
        return list !== undefined && Object.entries(listed).every(isKept);
      },
    };
  }

  /** Returns the rows under `prefix` by id. Rejects with RowError if one is forged, older or missing. */
  async readAll(rows: ViewRows, prefix: string): Promise<ReadonlyMap<string, JsonObject>> {
    const expected = await this.expect(rows, prefix);
    const stored = await Array.fromAsync(rows.scan(prefix));
    const found = new Map(stored.flatMap(({ id, value }) => (value ? [[id, value] as const] : [])));
    const serials = new Map(found.entries().map(([id, { serial }]) => [id, serial]));
    if (found.size === stored.length && expected.areAll(serials)) return found;
    rows.onUnauthentic(prefix);
    throw new RowError(`a row last-usage ${prefix} is not authentic or not current, and must be rebuilt`);
  }

  /** Lists a last use or counts in the flush in progress, and returns the change that writes their row. */
  async put(rows: ViewRows, id: string, value: JsonObject): Promise<ViewRowChange> {
    const serial = nextSerial((await this.expect(rows, topicOf(id))).serialOf(id));
    this.add(topicOf(id), new Map([[id, serial]]));
    return [id, { ...value, serial }];
  }

  /** Makes the next flush list the existing rows under `prefix` as they are. */
  async adopt(rows: ViewRows, prefix: string): Promise<void> {
    for await (const { id, value } of rows.scan(prefix)) this.#unlisted.set(id, Number(value?.serial ?? 0));
  }

  /** MUST be called before anything is added to a flush. */
  async beginFlush(rows: ViewRows): Promise<void> {
    for (const [id, serial] of this.#unlisted) {
      const expected = await this.expect(rows, topicOf(id));
      if (expected.isCurrent(id, serial)) this.add(topicOf(id), new Map([[id, serial]]));
    }
  }

  /** Adds rows to the flush in progress. They MUST have passed `isCurrent`, or have been replaced as a whole. */
  add(topic: string, serials: ReadonlyMap<string, number>): void {
    const name = listOf(topic);
    const known = this.#lists.get(name);
    if (known === undefined || serials.size === 0) return;
    const { topics } = this.#flushing.getOrInsertComputed(name, () => ({
      serial: nextSerial(known.serial),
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

  /** Returns undefined if the list is missing, not authentic, or older than the position. */
  async #read(rows: ViewRows, name: string): Promise<List | undefined> {
    const [known, serial] = [this.#lists.get(name), this.#serials[name]];
    if (known !== undefined) return known;
    if (serial === undefined) return this.#lists.getOrInsert(name, { serial: 0, topics: {} });
    const list = (await rows.get(this.#rowId(name)))?.value as List | undefined;
    return list !== undefined && list.serial >= serial ? this.#lists.getOrInsert(name, list) : undefined;
  }
}
