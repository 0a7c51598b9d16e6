import { hash } from 'node:crypto';
import { recordRead } from '../../index.ts';
import { hostFailure, invalid } from '../errors.ts';
import { indexInToken } from '../model/tokens.ts';
import { onSnapshot, operation, requireIndex, withDataKey } from '../operation.ts';

/** EBS direct APIs reference, "GetSnapshotBlock". */
export const getSnapshotBlock = operation('GetSnapshotBlock', {
  on: onSnapshot('completed'),
  accepts: 'all',
  audit: ['SnapshotId', 'BlockIndex'],
  readOnly: true,
  async run({ SnapshotId: id, BlockIndex: index, BlockToken }, call, { value }, ec2) {
    requireIndex(value, index);
    if (indexInToken(BlockToken, id, call.time) !== index)
      throw invalid(
        'INVALID_BLOCK_TOKEN',
        'The block token is of another block, or has expired. List the blocks again.',
      );
    const { data } = await withDataKey(ec2, call, value, (key) =>
      ec2.volumeHost.call('readBlock', { id, index, key }).catch(hostFailure(id)),
    );
    // Note in the audit event which content was read, for the custody report.
    recordRead(call, value);
    return {
      BlockData: data,
      DataLength: data.length,
      Checksum: hash('sha256', data, 'base64'),
      ChecksumAlgorithm: 'SHA256' as const,
    };
  },
});
