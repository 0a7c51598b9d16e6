import { hostFailure, invalid } from '../errors.ts';
import { blockToken, pageOf, rangeOf } from '../model/tokens.ts';
import { onSnapshot, operation } from '../operation.ts';

/** EBS direct APIs reference, "ListChangedBlocks". The caller needs the permission on both snapshots. */
export const listChangedBlocks = operation('ListChangedBlocks', {
  async on({ FirstSnapshotId, SecondSnapshotId }, call, ec2, action) {
    if (FirstSnapshotId === undefined)
      throw invalid('INVALID_PARAMETER_VALUE', 'FirstSnapshotId is required.');
    const find = (SnapshotId: string) => onSnapshot('completed')({ SnapshotId }, call, ec2, action);
    const first = await find(FirstSnapshotId);
    const second = await find(SecondSnapshotId);
    return {
      targets: [...first.targets, ...second.targets],
      resolved: () => ({ first: first.resolved().value, second: second.resolved().value }),
    };
  },
  accepts: 'all',
  audit: ['FirstSnapshotId', 'SecondSnapshotId', 'MaxResults', 'StartingBlockIndex'],
  readOnly: true,
  async run(input, { time }, { first, second }, { volumeHost }) {
    // Only snapshots of one pool (a group of disk images that share blocks) can be compared.
    if (first.pool !== second.pool)
      throw invalid('UNRELATED_SNAPSHOTS', 'The snapshots do not descend from the same volume or snapshot.');
    const { blocks, next } = await volumeHost
      .call('listChanges', { first: first.id, second: second.id, ...rangeOf(input, second.id, time) })
      .catch(hostFailure(second.id));
    return {
      ...pageOf(second, next, time),
      ChangedBlocks: blocks.map(({ index, inFirst, inSecond }) => ({
        BlockIndex: index,
        FirstBlockToken: inFirst ? blockToken(first.id, index, time) : undefined,
        SecondBlockToken: inSecond ? blockToken(second.id, index, time) : undefined,
      })),
    };
  },
});
