import { operation } from '../dependencies.ts';
import { type SnapshotRecord, shareTable, snapshotTable } from '../model/rows.ts';
import { onRegion } from '../requests/condition-keys.ts';
import { findSnapshot, rowId, snapshotResource } from '../resources.ts';
import { absent, BATCH, listPage, scanAfter, tagFilters, timeText } from './shared/paging.ts';
import { snapshotOf } from './shared/responses.ts';

/**
 * EC2 API reference, "DescribeSnapshots". Only the owner sees a snapshot's tags, and whom it is shared with.
 */
export const describeSnapshots = operation('DescribeSnapshots', {
  on: onRegion,
  accepts: 'all',
  audit: ['SnapshotIds', 'OwnerIds', 'RestorableByUserIds', 'Filters'],
  readOnly: true,
  async run(input, call, _found, { rows }) {
    const get = async (id: string) => snapshotResource.require(await findSnapshot(rows, call, id), id).value;
    // Returns the next batch of the account's own snapshots and of those that are shared with it.
    const scan = async (after: string): Promise<readonly SnapshotRecord[]> => {
      const shares = await scanAfter(rows, shareTable, call, after);
      const shared = await Array.fromAsync(shares, ({ id }) =>
        findSnapshot(rows, call, id.slice(rowId(call, '').length)),
      );
      // A shared snapshot may have been deleted since the scan. Stop at the last share that was read, so that
      // one of the account's own snapshots cannot fill the gap and make the page skip shares that were not
      // read yet.
      const end = shares[BATCH - 1]?.id.slice(rowId(call, '').length);
      const found = [...(await scanAfter(rows, snapshotTable, call, after)), ...shared]
        .flatMap((row) => row?.value ?? [])
        .filter(({ id }) => end === undefined || id <= end);
      return found.length > 0 || end === undefined ? found : scan(end);
    };
    const isOwner = accountMatcher(call.account, input.OwnerIds);
    const isRestorer = accountMatcher(call.account, input.RestorableByUserIds);
    const itemsOf = (row: SnapshotRecord) => {
      const seen = row.account === call.account ? row : { ...row, tags: [], sharedWith: [call.account] };
      return isOwner(seen.account) && [seen.account, ...seen.sharedWith].some(isRestorer)
        ? [snapshotOf(seen)]
        : [];
    };
    const source = { named: { ids: input.SnapshotIds, get }, scan };
    const { items, NextToken } = await listPage(input, call, source, itemsOf, {
      ...tagFilters,
      description: (snapshot) => snapshot.Description,
      encrypted: (snapshot) => snapshot.Encrypted,
      'owner-alias': absent,
      'owner-id': (snapshot) => snapshot.OwnerId,
      progress: (snapshot) => snapshot.Progress,
      'snapshot-id': (snapshot) => snapshot.SnapshotId,
      'start-time': (snapshot) => timeText(snapshot.StartTime),
      status: (snapshot) => snapshot.State,
      'storage-tier': (snapshot) => snapshot.StorageTier,
      'transfer-type': () => 'standard',
      'volume-id': (snapshot) => snapshot.VolumeId,
      'volume-size': (snapshot) => snapshot.VolumeSize,
    });
    return { Snapshots: items, NextToken };
  },
});

function accountMatcher(self: string, names: readonly string[] = []) {
  const accounts = new Set(names.map((name) => (name === 'self' ? self : name)));
  return (account: string): boolean => accounts.size === 0 || accounts.has(account);
}
