import { createHash } from 'node:crypto';
import type { CompleteSnapshotRequest } from '@lockholm/base/aws/shapes/ebs';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import { snapshotTable } from '../../index.ts';
import { hostFailure, invalid } from '../errors.ts';
import { blocksOf, maskChecksum, watchUpload } from '../model/uploads.ts';
import { onSnapshot, operation, withDataKey } from '../operation.ts';

const COMPLETED = { Status: 'completed' } as const;

/**
 * EBS direct APIs reference, "CompleteSnapshot". The LINEAR checksum is the SHA-256 of the blocks' checksums,
 * in order.
 */
export const completeSnapshot = operation('CompleteSnapshot', {
  on: onSnapshot('uploaded'),
  accepts: 'all',
  audit: ['SnapshotId', 'ChangedBlocksCount'],
  readOnly: false,
  async run(input, call, found, ec2) {
    const { value } = found;
    if (value.state === 'ready') return COMPLETED;
    await withDataKey(ec2, call, value, async (key) => {
      // Check the blocks before freezing the snapshot (making it read-only), so that a mismatched upload
      // stays writable. Check again afterwards, to catch writes that arrived in between.
      await requireMatchingBlocks(ec2.rows, found.id, input, key);
      await ec2.volumeHost.call('freeze', { id: value.id }).catch(hostFailure(value.id));
      // In a high-availability cluster, first read what the other nodes have committed.
      await ec2.peers?.catchUp();
      await requireMatchingBlocks(ec2.rows, found.id, input, key);
    });
    // The job that `watchUpload` schedules then deletes the records of the uploaded blocks.
    await call.commit(
      joinChanges(snapshotTable.update(found, { ...value, state: 'ready' }), watchUpload(value, call.time)),
    );
    return COMPLETED;
  },
});

/** Rejects unless the uploaded blocks have the count and the checksum that the request states. */
async function requireMatchingBlocks(
  rows: Rows,
  snapshotRow: string,
  { ChangedBlocksCount, Checksum }: CompleteSnapshotRequest,
  key: Uint8Array | undefined,
): Promise<void> {
  const digest = createHash('sha256');
  let count = 0;
  for await (const { id, value: block } of blocksOf(rows, snapshotRow)) {
    if (block.checksum === undefined)
      throw invalid(
        'INVALID_BLOCK',
        `The write of block ${Number(id.split('/').at(-1))} has not succeeded. Wait for it, or repeat it.`,
      );
    digest.update(maskChecksum(key, block.salt, block.checksum), 'base64');
    count += 1;
  }
  if (count !== ChangedBlocksCount)
    throw invalid(
      'INVALID_PARAMETER_VALUE',
      `ChangedBlocksCount is ${ChangedBlocksCount}, but the number of blocks written is ${count}.`,
    );
  if (Checksum !== undefined && Checksum !== digest.digest('base64'))
    throw invalid('INVALID_PARAMETER_VALUE', 'The checksum does not match the blocks that were written.');
}
