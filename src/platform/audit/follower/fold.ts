/**
 * Defines *reducers*, which derive values such as a key's last use from audit log entries, and `Fold`, which
 * accumulates those values in memory. A value is addressed by its reducer, a topic (such as a key's ARN) and
 * a name.
 *
 * The accumulated values are periodically saved in the database as a *snapshot*. A *gap* is a range of
 * entries that could not be read.
 */

import { ENTRY_LOST } from '@lockholm/audit-verifier/log/entry';
import type { Json } from '@lockholm/base/text/json';
import { isOwnerCopy, type JournalEntry } from '../contract.ts';
import { type EntryFacts, entryFacts } from '../entry-facts.ts';
import type { Edit, KeyRange } from './pages.ts';

/**
 * Merges a value into the current value of a name. All names of a topic are read together. Null removes the
 * name. However, if another value follows before the next snapshot, that value is merged with the stored one.
 */
export type Put<Value> = (topic: string, name: string, value: Value | null) => void;

/**
 * Derives one kind of value from the audit log. It has no state, so that any node can begin at any snapshot.
 */
export interface Reducer<Value extends Json = Json> {
  /** The reducer's name, which is part of the stored keys. */
  readonly name: string;
  /** Called once for each event, in order, but not for its copies in other accounts. */
  apply(entry: JournalEntry, facts: EntryFacts, put: Put<Value>): void;
  /**
   * Called if entries from before `time`, in ms since the epoch, are gone, and their values may be missing.
   */
  gap?(time: number, put: Put<Value>): void;
  /** Combines two values of the same name. It MUST be associative, and MUST NOT change its arguments. */
  merge(earlier: Value, later: Value): Value;
}

/** The topic comes first, so that the values of one KMS key are stored in the same page of the snapshot. */
const prefixOf = ({ name }: Reducer, topic: string): string => `${topic}\n${name}\n`;

/** Returns the stored keys of a topic. Each is `from`, followed by a name. */
export function rangeOf(reducer: Reducer, topic: string): KeyRange {
  const from = prefixOf(reducer, topic);
  return { from, to: `${from.slice(0, -1)}\v` };
}

const merged = (reducer: Reducer, earlier: Json | undefined, later: Json): Json =>
  later === null || earlier === null || earlier === undefined ? later : reducer.merge(earlier, later);

/** The values that the reducers have derived from a range of consecutive entries, in memory. */
export class Fold {
  /** The index of the next entry. */
  next: number;
  /** The number of names that have a value. */
  size = 0;
  /**
   * Whether the last entry is a placeholder for a lost entry. The gap is recorded with the time of the next
   * entry.
   */
  isAfterLoss = false;
  /**
   * The first damaged block of entries that was skipped. It has the index at which the read began, and the
   * time in ms since the epoch.
   */
  damage: { readonly index: number; readonly time: number } | undefined;
  /** The topics of each reducer, with the values of their names. */
  readonly #values = new Map<Reducer, Map<string, Map<string, Json>>>();
  readonly #puts: readonly (readonly [Reducer, Put<Json>])[];

  /** If `isWanted` is given, only the values whose stored keys it accepts are kept. */
  constructor(reducers: readonly Reducer[], next: number, isWanted?: (key: string) => boolean) {
    this.next = next;
    this.#puts = reducers.map((reducer) => [
      reducer,
      (topic, name, value) => {
        if (isWanted?.(prefixOf(reducer, topic) + name) !== false) this.put(reducer, topic, name, value);
      },
    ]);
  }

  /** Applies an entry, and returns its parsed fields. Skipped entries count as a gap. */
  add(entry: JournalEntry): EntryFacts {
    const facts = entryFacts(entry);
    // Record a gap with this entry's time. The time of a lost entry is unknown, but cannot be later.
    if (entry.index > this.next || this.isAfterLoss) this.addGap(facts.time);
    this.isAfterLoss = facts.name === ENTRY_LOST && facts.type === 'LockholmEvent';
    if (!isOwnerCopy(facts)) for (const [reducer, put] of this.#puts) reducer.apply(entry, facts, put);
    this.next = entry.index + 1;
    return facts;
  }

  addGap(time: number): void {
    for (const [reducer] of this.#puts) reducer.gap?.(time, (...value) => this.put(reducer, ...value));
  }

  put<Value extends Json>(reducer: Reducer<Value>, topic: string, name: string, value: Value | null): void {
    const names = this.#values.getOrInsertComputed(reducer, newMap).getOrInsertComputed(topic, newMap);
    const earlier = names.get(name);
    if (earlier === undefined) this.size += 1;
    names.set(name, merged(reducer, earlier, value));
  }

  /** Adds the values of the entries that follow, and returns this. */
  append(later: Fold): this {
    for (const [reducer, topics] of later.#values)
      for (const [topic, names] of topics)
        for (const [name, value] of names) this.put(reducer, topic, name, value);
    [this.next, this.isAfterLoss] = [later.next, later.isAfterLoss];
    this.damage ??= later.damage;
    return this;
  }

  /**
   * Returns a function that applies the values of a topic, as they are now, to a map of that topic's earlier
   * values.
   */
  changesOf(reducer: Reducer, topic: string): (values: Map<string, Json>) => void {
    const names = [...(this.#values.get(reducer)?.get(topic) ?? [])];
    return (values) => {
      for (const [name, value] of names)
        if (value === null) values.delete(name);
        else values.set(name, merged(reducer, values.get(name), value));
    };
  }

  /** Returns the edit that adds these values to the snapshot of the entries before them. */
  toEdit(): Edit<readonly [Reducer, Json]> {
    const changes: [string, readonly [Reducer, Json]][] = [];
    for (const [reducer, topics] of this.#values)
      for (const [topic, names] of topics)
        for (const [name, value] of names) changes.push([prefixOf(reducer, topic) + name, [reducer, value]]);
    return {
      changes: changes.sort(([a], [b]) => (a < b ? -1 : 1)),
      apply: (stored, [reducer, value]) => merged(reducer, stored, value) ?? undefined,
    };
  }
}

const newMap = <Value>() => new Map<string, Value>();
