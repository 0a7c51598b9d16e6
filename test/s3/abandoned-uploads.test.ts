/**
 * Multipart uploads that no client completed or aborted, on real rows and files, with a clock that the test
 * moves.
 */

import assert from 'node:assert/strict';
import { globSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import { ObjectFiles } from '../../src/s3/content/files.ts';
import { type AbandonedParts, startUploadExpiry } from '../../src/s3/model/multipart/abandoned-uploads.ts';
import { newUploadId } from '../../src/s3/model/multipart/upload-ids.ts';
import { partTable, uploadTable } from '../../src/s3/model/multipart/upload-rows.ts';
import { partRowId, uploadRowId } from '../../src/s3/model/multipart/uploads.ts';
import { StorageReclaimer } from '../../src/s3/model/storage/storage-reclaimer.ts';
import { openDeletionGuard } from '../support/deletion-guard.ts';
import { startKms } from '../support/kms.ts';
import { damageRow, overwriteRow } from '../support/rows.ts';

test('uploads that got no part for the configured time are removed with their part files', async (t) => {
  const { store, rows, folder, clock, stop } = await startKms();
  t.after(() => stop());
  const files = await ObjectFiles.open(join(folder, 'objects'), assert.ifError);
  await overwriteRow(rows, 'bucket', 'bucket', {});
  const begin = async (key: string, lastPartAfter = 0): Promise<readonly string[]> => {
    const upload = uploadRowId('bucket', key, newUploadId(clock.now()));
    const parts = [files.newName(), files.newName()];
    for (const name of parts) await writeFile(files.path(name), 'sealed');
    await overwriteRow(rows, 'upload', upload, { created: clock.now() });
    for (const [i, generation] of parts.entries())
      await overwriteRow(rows, 'upload-part', partRowId(upload, i + 1), {
        generation,
        modified: clock.now() + (i === 0 ? lastPartAfter : 0),
      });
    return parts;
  };
  const ended: string[] = [];
  /** Runs the check that a server makes when it starts, and every hour. */
  const look = async (days: number, mayDestroy: AbandonedParts['mayDestroy']): Promise<Set<string>> => {
    const failed = assert.ifError;
    const deletionGuard = await openDeletionGuard({ store, rows });
    const reclaimer = new StorageReclaimer({ rows, deletionGuard, files, packs: undefined, failed });
    const commit: AbandonedParts['commit'] = async ({ id }, _, change) => {
      await rows.commit(change);
      ended.push(id);
    };
    startUploadExpiry({
      areDeletionsHeld: () => false,
      rows,
      content: { release: () => ({}), remove: (names) => files.remove(names), leaveToSweep: assert.fail },
      reclaimer,
      deletionGuard,
      clock,
      days,
      mayDestroy,
      commit,
    })();
    await reclaimer.close();
    await files.close();
    return new Set(globSync('??/*', { cwd: join(folder, 'objects') }).map((path) => basename(path)));
  };

  const old = await begin('old');
  const slow = await begin('slow', 6 * DAY_MS);
  clock.time += 5 * DAY_MS;
  const young = await begin('young');
  clock.time += 2 * DAY_MS - 1;
  const all = new Set([...old, ...slow, ...young]);
  assert.deepEqual(await look(7, async () => true), all);
  clock.time += 1;
  assert.deepEqual(await look(0, async () => true), all);
  assert.deepEqual(await look(7, async () => false), all);
  assert.deepEqual(await look(7, async () => true), new Set([...slow, ...young]));
  assert.equal(ended.length, 1);
  assert.match(ended[0] ?? '', /^bucket\/old/);
  assert.equal((await rows.scan(uploadTable, '', { limit: 9 })).length, 2);
  assert.equal((await rows.scan(partTable, '', { limit: 9 })).length, 4);
  clock.time += 6 * DAY_MS - 1;
  assert.deepEqual(await look(7, async () => true), new Set(slow));
  clock.time += 1;
  assert.deepEqual(await look(7, async () => true), new Set());

  // A damaged part may be the newest.
  const unknown = await begin('unknown');
  const [part = assert.fail()] = await rows.scan(partTable, '', { limit: 1 });
  await damageRow({ store, rows }, partTable.name, part.id);
  clock.time += 7 * DAY_MS;
  assert.deepEqual(await look(7, async () => true), new Set(unknown));
});
