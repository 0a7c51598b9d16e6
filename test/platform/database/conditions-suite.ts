/** Tests of the conditions of a commit, which every store must pass beside those of suite.ts. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { IdRange, StoreChange } from '../../../src/platform/database/contract.ts';
import { isCode, type OpenStore, row } from './fixtures.ts';

export function conditionsSuite(name: string, open: () => Promise<OpenStore>): void {
  describe(`${name}: conditions of a commit`, () => {
    let opened: OpenStore;
    before(async () => {
      opened = await open();
    });
    after(() => opened.destroy());
    const commit = (change: StoreChange) => opened.store.commit(change);
    const refuses = (change: StoreChange) => assert.rejects(commit(change), isCode('conflict'));

    it('compares the MAC of a row that is expected, replaced or deleted', async () => {
      await commit({ put: [row('a')] });
      const changes = (mac: string): StoreChange[] => [
        { expect: [{ table: 'key', id: 'a', version: 1, mac }] },
        { put: [{ ...row('a', 2), replaces: mac }] },
        { delete: [{ table: 'key', id: 'a', version: 2, mac }] },
      ];
      for (const [i, change] of changes(btoa('mac of a')).entries()) {
        await refuses(changes(btoa('another'))[i] ?? {});
        await commit(change);
      }
    });

    it('requires that a range is empty, except for rows that the commit deletes', async () => {
      await commit({ put: [row('p/1'), row('p/3'), row('p0'), row('p/2', 1, '', 'alias')] });
      const empty = (bounds: Partial<IdRange>, ...deleted: string[]): StoreChange => ({
        expectEmpty: [{ table: 'key', prefix: 'p/', ...bounds }],
        delete: deleted.map((id) => ({ table: 'key', id, version: 1 })),
      });
      await refuses(empty({}));
      await refuses(empty({ after: 'p/1' }));
      await refuses(empty({ before: 'p/3' }));
      await refuses(empty({}, 'p/1'));
      await commit(empty({ after: 'p/1', before: 'p/3' }));
      await commit(empty({}, 'p/1', 'p/3'));
    });
  });
}
