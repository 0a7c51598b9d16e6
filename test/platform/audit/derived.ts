/** A store and a journal in memory, for the tests of what is derived from it. */
import type { TestContext } from 'node:test';
import type { EventFacts, JournalEntry } from '../../../src/platform/audit/contract.ts';
import { derivedTable } from '../../../src/platform/audit/follower/snapshots.ts';
import { createViews, type ViewsParts } from '../../../src/platform/audit/views/views.ts';
import { type Row, StoreError } from '../../../src/platform/database/contract.ts';
import { HmacAuthenticator } from '../database/hmac-authenticator.ts';
import { temporaryStore } from '../database/temporary.ts';
import { event, NODE } from './sample.ts';

export const START = Date.UTC(2026, 10, 24);

export async function setUp(t: TestContext) {
  const { store, destroy } = await temporaryStore();
  t.after(destroy);
  const entries: JournalEntry[] = [];
  const journal = {
    name: NODE,
    first: 0,
    lastSegment: 0,
    get size() {
      return entries.length;
    },
    keepFrom: t.mock.fn<(index: number) => void>(),
    catchUp: async () => undefined,
    async *read(index: number) {
      yield* entries.slice(Math.max(index, journal.first));
    },
  };
  const damage: string[] = [];
  const parts = {
    store,
    journal,
    authenticator: new HmacAuthenticator(),
    clock: { now: () => START + 1_000_000 },
    onDamage: ({ message }: Error) => void damage.push(message),
  };
  return {
    ...parts,
    parts,
    entries,
    damage,
    /** Each call stands for a start after a kill, or for another node. */
    start: (more: Partial<ViewsParts> = {}) => createViews({ ...parts, ...more }),
    /** Appends an event, whose time is `START` plus its index. */
    append(changes: Partial<EventFacts>) {
      const { id, envelope, body } = event({ time: START + entries.length, ...changes });
      entries.push({ id, envelope, body, index: entries.length });
      return id;
    },
    /** Makes the next read of a page fail. */
    failNextPage() {
      const get = store.get.bind(store);
      const failing = t.mock.method(store, 'get', async (table: string, id: string) => {
        if (!id.includes('/page/')) return get(table, id);
        failing.mock.restore();
        throw new StoreError('unavailable', 'outage');
      });
    },
    stored: (prefix = '') => store.scan(derivedTable.name, prefix, { limit: 10_000 }),
    remove: (rows: readonly Row[]) =>
      store.commit({ delete: rows.map(({ table, id, version }) => ({ table, id, version })) }),
    overwrite: (row: Row, content: string) =>
      store.commit({ put: [{ ...row, version: row.version + 1, content: Buffer.from(content) }] }),
  };
}
