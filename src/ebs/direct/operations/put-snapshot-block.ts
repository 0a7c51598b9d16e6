import { hash } from 'node:crypto';
import { randomUUID } from '@lockholm/base/crypto/random';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import { BLOCK_SIZE } from '@lockholm/keys/volume-host/layout';
import { joinChanges } from '@lockholm/platform/database/table';
import { snapshotTable, writerOf } from '../../index.ts';
import { hostFailure, invalid } from '../errors.ts';
import { blockRowId, blockTable, maskChecksum } from '../model/uploads.ts';
import { onSnapshot, operation, requireIndex, withDataKey } from '../operation.ts';

/** Serializes this node's writes to each block, so that their commits rarely conflict. */
const writers = new TaskQueue();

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
    const rowId = blockRowId(found.id, index);
    const writer = await writerOf(ec2, found.value.account);
    const write = async (key: Uint8Array | undefined) => {
      const { rows, volumeHost, peers } = ec2;
      // Each uploaded block has a database row with its checksum. Clear that checksum before the block is
      // written, so that CompleteSnapshot never accepts the checksum of other content. The random salt
      // identifies this write.
      const begun = { salt: randomUUID(), time: call.time };
      const before = await rows.get(blockTable, rowId);
      await call.commitStep(
        joinChanges(snapshotTable.expect(found), blockTable.upsert(rowId, before, begun)),
      );
      // Returns the block's row, unless a later write has replaced it.
      const findOwn = async () => {
        await peers?.catchUp();
        const row = await rows.get(blockTable, rowId);
        return row?.value.salt === begun.salt ? row : undefined;
      };
      // Of concurrent writers, the last to change the row wins. The others succeed, as if their data had been
      // written and then overwritten.
      const block = { id, index, key, data, writer, sequence: (before?.version ?? 0) + 1 };
      await volumeHost
        .callIf(async () => (await findOwn()) !== undefined, 'writeBlock', block)
        .catch(hostFailure(id));
      const own = await findOwn();
      const written = { ...begun, checksum: maskChecksum(key, begun.salt, Checksum) };
      return own ? blockTable.update(own, written) : {};
    };
    const change = await writers.run(() => withDataKey(ec2, call, found.value, write), rowId);
    await call.commit(joinChanges(snapshotTable.expect(found), change));
    return { Checksum, ChecksumAlgorithm };
  },
});
