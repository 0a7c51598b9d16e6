import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { inFile } from '../../src/services/s3/content/file-bytes.ts';
import { encodeHeader, manifestOffset } from '../../src/services/s3/envelope/layout.ts';
import { checkContent } from '../../src/services/s3/model/storage/check-content.ts';
import { temporaryFolder } from './object-file.ts';

test('of an SSE-KMS object without a checksum, only the header and the size are checked', async () => {
  await using folder = await temporaryFolder();
  const path = folder.path('object');
  const value = { wrap: { by: 'kms' }, size: 100, generation: '00'.repeat(16), head: '' };
  const s3 = {
    keys: { bucketKey: async () => ({ openHead: () => ({}) }) },
    content: { locate: () => inFile(path) },
  };
  const parts = [{ key: 'key', value }, { id: 'bucket', value: {} }, {}, s3, async () => undefined];
  const check = async (bytes: Buffer) => {
    await writeFile(path, bytes);
    return checkContent(...(parts as unknown as Parameters<typeof checkContent>));
  };
  const header = encodeHeader(Buffer.alloc(32), Buffer.alloc(32));
  const whole = Buffer.concat([header], manifestOffset(value.size) + 1);
  assert.equal(await check(whole), false);
  await assert.rejects(check(whole.subarray(0, -1)), /ends too early/);
  await assert.rejects(check(whole.fill(0, 0, 4)), /no valid object header/);
});
