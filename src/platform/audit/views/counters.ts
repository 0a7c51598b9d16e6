/** Derives from the journal which engine sessions are open, and the last number of each key material in them. */
import type { Json, JsonObject } from '../../../core/json.ts';
import type { EntryFacts } from '../entry.ts';
import { type Counter, counterEventOf } from './counter-events.ts';
import type { ViewRowChange, ViewRows } from './view-rows.ts';

/** The sessions of HSMs have other names, and the journal neither opens nor closes them. */
const ENGINE_SESSION = /^[0-9a-f]{32}$/;

interface Session {
  readonly lane: string;
  readonly node: string | undefined;
  readonly counters: Map<string, Counter>;
  /** Key materials whose rows are out of date. */
  changed: Set<string>;
}

export interface OpenSession {
  readonly session: string;
  readonly lane: string;
  /** The node whose engine it is. It is set only if several nodes share the journal. */
  readonly node?: string;
}

/** Holds the counters of open sessions in memory, and tracks which of their rows need to be flushed. */
export class CountersView {
  readonly #sessions = new Map<string, Session>();
  /** Sessions that were closed since the last flush. */
  #closed: string[] = [];
  /** The changes of the last `beginFlush`, in case it is aborted. */
  #flushing:
    | { readonly closed: readonly string[]; readonly changed: ReadonlyMap<Session, Set<string>> }
    | undefined;
  readonly #node: string;
  readonly #isShared: boolean;

  constructor(node: string, isShared = false) {
    this.#node = node;
    this.#isShared = isShared;
  }

  get open(): readonly OpenSession[] {
    return [...this.#sessions].map(([session, { lane, node }]) => ({ session, lane, ...(node && { node }) }));
  }

  counters(session: string): readonly Counter[] {
    return [...(this.#sessions.get(session)?.counters.values() ?? [])];
  }

  apply(facts: EntryFacts): void {
    const node = this.#isShared ? facts.node : undefined;
    for (const { session, materialId, keyArn, counter } of facts.uses) {
      // The leader may have closed the session of a node that was only frozen.
      if (node && !this.#sessions.has(session) && ENGINE_SESSION.test(session))
        this.begin({ session, lane: 'unknown', node });
      const open = this.#sessions.get(session);
      const known = open?.counters.get(materialId);
      if (open === undefined || (known !== undefined && known.last >= counter)) continue;
      open.counters.set(materialId, { keyArn, materialId, last: counter });
      open.changed.add(materialId);
    }
    const event = facts.type === 'LockholmEvent' ? counterEventOf(facts) : undefined;
    if (event?.kind === 'opened') this.begin({ ...event, ...(node && { node }) });
    else if (event?.closed === true && this.#sessions.delete(event.session)) this.#closed.push(event.session);
  }

  /** Adds an open session. */
  begin({ session, lane, node }: OpenSession): void {
    if (!this.#sessions.has(session)) {
      this.#sessions.set(session, { lane, node, counters: new Map(), changed: new Set() });
    }
  }

  /** Loads the counters of the open sessions from their rows. */
  async load(rows: ViewRows): Promise<void> {
    for (const [session, { counters }] of this.#sessions) {
      for await (const { id, value } of rows.scan(this.#prefix(session))) {
        const materialId = id.slice(this.#prefix(session).length);
        const { key, last } = value ?? {};
        if (
          typeof key === 'string' &&
          typeof last === 'number' &&
          last > (counters.get(materialId)?.last ?? 0)
        )
          counters.set(materialId, { keyArn: key, materialId, last });
      }
    }
  }

  async beginFlush(rows: ViewRows): Promise<readonly ViewRowChange[]> {
    const changed = new Map<Session, Set<string>>();
    const changes: ViewRowChange[] = [];
    for (const [session, open] of this.#sessions) {
      for (const materialId of open.changed) {
        const counter = open.counters.get(materialId);
        const value = counter && { key: counter.keyArn, last: counter.last };
        if (value !== undefined) changes.push([this.#prefix(session) + materialId, value]);
      }
      changed.set(open, open.changed);
      open.changed = new Set();
    }
    const closed = this.#closed;
    this.#closed = [];
    this.#flushing = { closed, changed };
    // A session that was reopened keeps its rows until it is closed again.
    for (const session of closed.filter((each) => !this.#sessions.has(each))) {
      for await (const { id } of rows.scan(this.#prefix(session))) changes.push([id, undefined]);
    }
    return changes;
  }
  commitFlush(): void {
    this.#flushing = undefined;
  }
  abortFlush(): void {
    const { closed, changed } = this.#flushing ?? { closed: [], changed: new Map<Session, Set<string>>() };
    this.#closed = [...closed, ...this.#closed];
    for (const [open, materials] of changed) open.changed = open.changed.union(materials);
    this.#flushing = undefined;
  }

  /** Returns the open sessions for the position row. */
  toJson(): Json {
    return this.open.map(({ session, lane, node }) => (node ? [session, lane, node] : [session, lane]));
  }

  #prefix(session: string): string {
    return `counter/${this.#node}/${session}/`;
  }
}

/** Returns the sessions that `CountersView.toJson` stored in a position row, if any. */
export function parseOpenSessions(row: JsonObject): readonly OpenSession[] {
  if (!Array.isArray(row.open)) return [];
  return row.open.map(([session, lane, node]) => ({
    session: String(session),
    lane: String(lane),
    ...(node && { node: String(node) }),
  }));
}
