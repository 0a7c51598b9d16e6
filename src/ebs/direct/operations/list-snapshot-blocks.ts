import { hostFailure } from '../errors.ts';
import { blockToken, pageOf, rangeOf } from '../model/tokens.ts';
import { onSnapshot, operation } from '../operation.ts';

/** EBS direct APIs reference, "ListSnapshotBlocks". */
export const listSnapshotBlocks = operation('ListSnapshotBlocks', {
  on: onSnapshot('completed'),
  accepts: 'all',
  audit: ['SnapshotId', 'MaxResults', 'StartingBlockIndex'],
  readOnly: true,
  async run(input, { time }, { value }, { volumeHost }) {
    const { id } = value;
    const { blocks, next } = await volumeHost
      .call('listBlocks', { id, ...rangeOf(input, id, time) })
      .catch(hostFailure(id));
    return {
      ...pageOf(value, next, time),
      Blocks: blocks.map(({ index }) => ({ BlockIndex: index, BlockToken: blockToken(id, index, time) })),
    };
  },
});
