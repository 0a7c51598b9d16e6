/** Uploads try to fill a small file system. */
import assert from 'node:assert/strict';
import { freeSpace } from '../../../../src/base/files/disk-space.ts';
import { callOperator } from '../../../../src/cli/client/operator-client.ts';
import { expectPut, expectRefusal, type S3Call } from '../../../s3/s3-raw.ts';
import { waitForReaction } from './disk.ts';

const MIB = 1024 * 1024;
const FULL = [507, 'InsufficientStorage'] as const;

/** Asserts that uploads leave the reserve free, and that deleting objects makes space for new ones. */
export async function checkReserve(s3: S3Call, data: string): Promise<void> {
  const stored: string[] = [];
  let count = 0;
  const put = async (size: number): Promise<boolean> => {
    const path = `/reserve/${count++}`;
    const { status, code } = await s3('PUT', path, { body: Buffer.alloc(size) });
    if (status === 200) stored.push(path);
    else assert.deepEqual([status, code], FULL);
    return status === 200;
  };
  const fillWith = async (size: number): Promise<void> => {
    for (const length of [16, 1])
      while ((await Promise.all(Array.from({ length }, () => put(size)))).every(Boolean));
    assert.ok(freeSpace(data).bytes > 7 * MIB, 'the reserve is free');
  };
  const deleteAll = async (): Promise<void> => {
    for (const { status } of await Promise.all(stored.splice(0).map((path) => s3('DELETE', path))))
      assert.equal(status, 204);
  };

  await s3('PUT', '/reserve');
  const body = Buffer.alloc(MIB);
  await expectPut(s3, '/reserve/source', body);
  stored.push('/reserve/source');
  const upload = /<UploadId>(\w+)</.exec((await s3('POST', '/reserve/parts?uploads')).text)?.[1];
  // An upload holds no space before its body arrives.
  await expectRefusal(s3, FULL, 'PUT', '/reserve/slow', { body, beforeBody: () => fillWith(MIB / 2) });
  for (const path of ['/reserve/more', `/reserve/parts?partNumber=1&uploadId=${upload}`]) {
    await expectRefusal(s3, FULL, 'PUT', path, {
      body,
      beforeBody: async () => assert.fail('not refused early'),
    });
    await expectRefusal(s3, FULL, 'PUT', path, { headers: { 'x-amz-copy-source': '/reserve/source' } });
  }
  await deleteAll();
  await waitForReaction('the space of deleted files to be freed', () => put(60_000));
  await fillWith(60_000);
  const { DiskProblem } = await callOperator(data, 'GetStatus', {});
  assert.equal(DiskProblem, 'the disk has no space left for S3 uploads');
  await deleteAll();
  await waitForReaction('the space of the open pack to be freed', () => put(MIB));
}
