import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Rows } from '../../../../src/server/platform/database/rows-contract.ts';
import { ObjectFiles } from '../../../../src/server/services/s3/content/files.ts';
import { Packs } from '../../../../src/server/services/s3/content/packs.ts';
import { objectTable } from '../../../../src/server/services/s3/model/rows.ts';
import { ContentRows } from '../../../../src/server/services/s3/model/storage/content-rows.ts';
import { sweep } from '../../../../src/server/services/s3/model/storage/sweep.ts';
import { temporaryFolder } from './object-file.ts';

test('an object deleted and recreated during the index scan is not reported as missing', async () => {
  await using folder = await temporaryFolder();
  const files = await ObjectFiles.open(folder.path('objects'), (error) => assert.fail(String(error)));
  const packs = await Packs.open(folder.path('packs'));
  const rowOf = (id: string, generation = files.newName()) => ({ id, version: 1, value: { generation } });
  const read = ['bucket/again', 'bucket/deleted', 'bucket/lost'].map((id) => rowOf(id));
  const now = [rowOf('bucket/again'), read[2]];
  const rows = {
    scan: async (table: unknown) => (table === objectTable ? read : []),
    get: async (_: string, id: string) => now.find((row) => row?.id === id),
  } as unknown as Rows;
  const found = { files: await files.list(), packs: await packs.sizes() };
  assert.deepEqual((await sweep(found, rows, new ContentRows(rows), files, packs, async () => [])).missing, [
    'bucket/lost',
  ]);
  await packs.close();
  await files.close();
});
