/** Multipart uploads that no client completed or aborted, on real rows and files, with a clock that the test moves. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { DAY_MS } from '../../src/core/clock.ts';
import { ObjectFiles } from '../../src/storage/objects/content/files.ts';
import { StorageReclaimer } from '../../src/storage/objects/content/storage-reclaimer.ts';
import {
  type AbandonedParts,
  startUploadExpiry,
} from '../../src/storage/objects/multipart/abandoned-uploads.ts';
import { newUploadId, partRow, uploadRow } from '../../src/storage/objects/multipart/uploads.ts';
import { startKms } from '../support/kms.ts';

test('uploads older than the configured age are removed with their part files', async () => {
  const { rows, folder, clock, stop } = await startKms();
  const files = await ObjectFiles.open(join(folder, 'objects'), assert.ifError);
  await rows.commit({ put: [{ table: 'bucket', id: 'bucket', version: 1, value: {} }] });
  const begin = async (key: string): Promise<readonly string[]> => {
    const upload = uploadRow('bucket', key, newUploadId(clock.now()));
    const parts = [files.newName(), files.newName()];
    for (const name of parts) await writeFile(files.path(name), 'sealed');
    const ofParts = parts.map((generation, i) => ({
      ...partRow(upload.id, i + 1),
      version: 1,
      value: { generation },
    }));
    await rows.commit({ put: [{ ...upload, version: 1, value: { created: clock.now() } }, ...ofParts] });
    return parts;
  };
  const ended: string[] = [];
  /** Runs the check that a server makes when it starts, and every hour. */
  const look = async (days: number, isTimeKnown: AbandonedParts['isTimeKnown']): Promise<Set<string>> => {
    const failed = assert.ifError;
    const reclaimer = new StorageReclaimer({ rows, files, failed } as unknown as ConstructorParameters<
      typeof StorageReclaimer
    >[0]);
    const commit: AbandonedParts['commit'] = async ({ id }, _, change) => {
      await rows.commit(change);
      ended.push(id);
    };
    startUploadExpiry({ rows, files, reclaimer, clock, days, isTimeKnown, commit })();
    await reclaimer.close();
    await files.close();
    return files.list();
  };

  const old = await begin('old');
  clock.time += 5 * DAY_MS;
  const young = await begin('young');
  clock.time += 2 * DAY_MS - 1;
  const all = new Set([...old, ...young]);
  assert.deepEqual(await look(7, async () => true), all);
  clock.time += 1;
  assert.deepEqual(await look(0, async () => true), all);
  assert.deepEqual(await look(7, async () => false), all);
  assert.deepEqual(await look(7, async () => true), new Set(young));
  assert.equal(ended.length, 1);
  assert.match(ended[0] ?? '', /^bucket\/old/);
  assert.equal((await rows.scan('upload', '', { limit: 9 })).length, 1);
  assert.equal((await rows.scan('upload-part', '', { limit: 9 })).length, 2);
  await stop();
});
