import { hash, randomUUID } from 'node:crypto';
import { joinChanges } from '../../../platform/database/table.ts';
import { BLOCK_SIZE } from '../../../volume-host/layout.ts';
import { snapshotTable } from '../../ec2/index.ts';
import { hostFailure, invalid } from '../errors.ts';
import { onSnapshot, operation, requireIndex, withDataKey } from '../operation.ts';
import { blockRowId, blockTable, maskChecksum } from '../uploads.ts';

/** EBS direct APIs reference, "PutSnapshotBlock". */
export const putSnapshotBlock = operation('PutSnapshotBlock', {
  on: onSnapshot('uploading'),
  accepts: 'all',
  audit: ['SnapshotId', 'BlockIndex', 'DataLength', 'Progress'],
  readOnly: false,
  async run(
    { SnapshotId: id, BlockIndex: index, BlockData: data, DataLength, Checksum, ChecksumAlgorithm },
    call,
    found,
    ec2,
  ) {
    requireIndex(found.value, index);
    if (DataLength !== BLOCK_SIZE || data.length !== BLOCK_SIZE)
      throw invalid('INVALID_BLOCK', `A block must have ${BLOCK_SIZE} bytes.`);
    // SDKs sign this header instead of the body.
    if (hash('sha256', data, 'base64') !== Checksum)
      throw invalid('INVALID_BLOCK', 'The checksum is not the SHA-256 of the block.');
    const [rowId, salt] = [blockRowId(found.id, index), randomUUID()];
    // The row is read first, so that the loser of two concurrent writes repeats its write too.
    const before = await ec2.rows.get(blockTable, rowId);
    const checksum = await withDataKey(ec2, call, found.value, async (key) => {
      await ec2.volumeHost.call('writeBlock', { id, index, key, data }).catch(hostFailure(id));
      return maskChecksum(key, salt, Checksum);
    });
    await call.commit(
      joinChanges(
        snapshotTable.expect(found),
        blockTable.upsert(rowId, before, { checksum, salt, time: call.time }),
      ),
    );
    return { Checksum, ChecksumAlgorithm };
  },
});
