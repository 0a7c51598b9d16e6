/** What a backup takes from a store that lies. A copy is made only once, so a wrong one would stay. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { guardRemovals, type UnguardedAccess } from '../../../src/backup/repository/removals.ts';
import { BucketContent } from '../../../src/backup/write/bucket-content.ts';
import { Gmac } from '../../../src/base/crypto/gcm.ts';
import { manifestOffset } from '../../../src/s3/envelope/layout.ts';
import { innerSize } from '../../../src/s3/envelope/two-layers.ts';
import { contentFile } from '../../../src/s3/model/rows.ts';

const SIZE = 3_000_000;
const generation = 'a'.repeat(32);

/**
 * Returns whether a backup keeps an object for which the store returns `length` bytes, and how many it
 * writes.
 */
async function copy(length: number) {
  const outcome = { isKept: false, written: 0 };
  const repository = guardRemovals({
    copy: async () => false,
    size: async () => undefined,
    append: async (_: unknown, __: number, bytes: Buffer) => (outcome.written += bytes.length),
    publish: async () => (outcome.isKept = true),
    remove: async () => undefined,
  } as unknown as UnguardedAccess);
  const source = {
    fill: async (buffer: Buffer, at: number) => buffer.fill(0).subarray(0, length - at),
    close: async () => undefined,
  };
  const bucket = {
    locate: () => ({
      open: async () => source,
      readSmall: () => assert.fail(),
      readInto: () => assert.fail(),
    }),
  };
  const gmac = new Gmac().update(Buffer.alloc(length)).digest();
  const ref = contentFile({ generation, gmac, size: SIZE });
  const isCopied = await new BucketContent(bucket, repository, (work) => work()).copy(
    'name',
    generation,
    ref,
  );
  assert.equal(isCopied, outcome.isKept);
  return outcome;
}

test('objects of one or two layers are copied', async () => {
  for (const size of [SIZE, innerSize(SIZE)]) assert.ok((await copy(manifestOffset(size) + 100)).isKept);
});

test('an empty or shortened object counts as lost, so that the next snapshot asks again', async () => {
  for (const length of [0, 1024 ** 2, manifestOffset(SIZE)]) assert.equal((await copy(length)).isKept, false);
});

test('a store cannot fill the repository with a padded object', async () => {
  const { isKept, written } = await copy(20 * SIZE);
  assert.deepEqual([isKept, written <= SIZE], [false, true]);
});
