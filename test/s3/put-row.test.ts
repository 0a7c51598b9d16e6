import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { FIRST_ACCOUNT } from '../../src/base/ids.ts';
import { ObjectFiles } from '../../src/s3/content/files.ts';
import { Packs } from '../../src/s3/content/packs.ts';
import type { S3 } from '../../src/s3/dependencies.ts';
import { putRow } from '../../src/s3/model/objects/put-row.ts';
import { StorageReclaimer } from '../../src/s3/model/storage/storage-reclaimer.ts';
import { temporaryDatabase } from '../platform/database/temporary.ts';
import { newCall } from '../support/calls.ts';
import { openDeletionGuard } from '../support/deletion-guard.ts';
import { waitFor } from '../support/polling.ts';
import { overwriteRow } from '../support/rows.ts';
import { temporaryFolder } from './object-file.ts';

const MIB = 1024 * 1024;

test('space written for small objects while the engine was unavailable is reclaimed', async (t) => {
  await using folder = await temporaryFolder();
  const packs = await Packs.open(folder.path('packs'));
  const { store, rows } = await temporaryDatabase(t);
  const deletionGuard = await openDeletionGuard({ store, rows });
  await overwriteRow(rows, 'bucket', 'bucket', { account: FIRST_ACCOUNT });
  const files = await ObjectFiles.open(folder.path('objects'), assert.ifError);
  await using _ = { [Symbol.asyncDispose]: () => files.close() };
  const reclaimer = new StorageReclaimer({ rows, deletionGuard, files, packs, failed: assert.ifError });
  const keys = { bucketKey: async () => ({ sealMetadata: () => Buffer.of() }) };
  const s3 = { content: { packs, confirm: () => undefined }, reclaimer, rows, keys } as unknown as S3;
  const call = newCall();
  const put = async (): Promise<string> => {
    const packed = packs.add(randomBytes(MIB));
    const wrap = Promise.reject(new Error('the engine is away'));
    wrap.catch(() => undefined);
    const written = {
      gmac: '',
      generation: '00'.repeat(16),
      manifest: { size: MIB },
      checksums: [],
      wrap,
      packed,
    };
    const head = { etag: '', headers: {}, metadata: {} };
    const target = { name: 'bucket', key: 'key', bucket: undefined };
    await assert.rejects(putRow({ written, head, conditions: {} }, target, call, s3), /engine is away/);
    await packed.durable;
    return packs.path(packed.place);
  };
  const first = await put();
  for (let i = 0; i < 32; i++) await put();
  assert.ok(existsSync(first));
  // As the next write does that finds the disk full.
  reclaimer.compactPacks();
  await waitFor('the removal of the first file', () => !existsSync(first));
  await reclaimer.close();
  await packs.close();
});
