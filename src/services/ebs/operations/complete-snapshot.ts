import { createHash } from 'node:crypto';
import { joinChanges } from '../../../platform/database/table.ts';
import { snapshotTable } from '../../ec2/index.ts';
import { hostFailure, invalid } from '../errors.ts';
import { onSnapshot, operation, withDataKey } from '../operation.ts';
import { blocksOf, maskChecksum, watchUpload } from '../uploads.ts';

const COMPLETED = { Status: 'completed' } as const;

/** EBS direct APIs reference, "CompleteSnapshot". The LINEAR checksum is the SHA-256 of the blocks' checksums, in order. */
export const completeSnapshot = operation('CompleteSnapshot', {
  on: onSnapshot('uploaded'),
  accepts: 'all',
  audit: ['SnapshotId', 'ChangedBlocksCount'],
  readOnly: false,
  async run({ SnapshotId: id, ChangedBlocksCount, Checksum }, call, found, ec2) {
    const { value } = found;
    if (value.state === 'ready') return COMPLETED;
    const digest = createHash('sha256');
    let count = 0;
    await withDataKey(ec2, call, value, async (key) => {
      for await (const { value: block } of blocksOf(ec2.rows, found.id)) {
        digest.update(maskChecksum(key, block.salt, block.checksum), 'base64');
        count += 1;
      }
    });
    if (count !== ChangedBlocksCount)
      throw invalid(
        'INVALID_PARAMETER_VALUE',
        `ChangedBlocksCount is ${ChangedBlocksCount}, but the number of blocks written is ${count}.`,
      );
    if (Checksum !== undefined && Checksum !== digest.digest('base64'))
      throw invalid('INVALID_PARAMETER_VALUE', 'The checksum does not match the blocks that were written.');
    await ec2.volumeHost.call('freeze', { id }).catch(hostFailure(id));
    await call.commit(
      joinChanges(snapshotTable.update(found, { ...value, state: 'ready' }), watchUpload(value, call.time)),
    );
    return COMPLETED;
  },
});
