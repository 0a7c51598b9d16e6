/** The keys that KMS needs from a store, when other nodes change them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { newKeyId } from '../../src/base/ids.ts';
import { KeyStores } from '../../src/kms/model/key-store-lookup.ts';
import { temporaryRows } from '../platform/database/temporary.ts';
import { PLACE } from '../support/cloudhsm-parts.ts';
import { overwriteRow } from '../support/rows.ts';

test('a key is found after another node has reused its id in another store', async (t) => {
  const rows = await temporaryRows(t);
  const stores = new KeyStores(rows);
  const prefix = `${PLACE.account}/${PLACE.region}`;
  const id = newKeyId(false);
  const putKeyIn = (store: string) =>
    overwriteRow(rows, 'key', `${prefix}/${id}`, {
      id,
      state: 'Enabled',
      inStore: { id: store, handle: 'h' },
    });
  await overwriteRow(rows, 'key-store', `${prefix}/cks-2`, { ...PLACE, id: 'cks-2' });
  const second = (await stores.require(PLACE, 'cks-2')).value;
  await putKeyIn('cks-1');
  assert.deepEqual((await stores.keys.neededBy(second)).keys, []);

  await putKeyIn('cks-2');
  stores.keys.follow([{ position: '1', table: 'key', id: `${prefix}/${id}`, version: 2 }]);
  assert.deepEqual((await stores.keys.neededBy(second)).keys, [{ id, handle: 'h' }]);
});
