import { noResource } from '@lockholm/platform/service/resolvers';
import type { BackupRecord } from '../backup.ts';
import { operation } from '../cloudhsm.ts';
import { describeBackup } from '../cluster/describe.ts';
import { sharedBackups } from '../rules/backup-policy.ts';
import { filter, pageOf } from '../rules/listing.ts';

const MAX_RESULTS = 50;

/**
 * CloudHSM API reference, "DescribeBackups". The default order is newest first. Destroyed backups are listed
 * only when filtering by id or state.
 */
export const describeBackups = operation('DescribeBackups', {
  on: noResource,
  accepts: 'all',
  readOnly: true,
  audit: ['Filters', 'MaxResults', 'NextToken', 'Shared', 'SortAscending'],
  async run(input, call, _found, parts) {
    const passes = filter<BackupRecord>(input.Filters, {
      backupIds: ({ id }) => id,
      sourceBackupIds: ({ source }) => source?.backupId ?? '',
      clusterIds: ({ clusterId, source }) => (source === undefined ? clusterId : ''),
      states: ({ state }) => state,
      neverExpires: ({ neverExpires }) => String(neverExpires),
    });
    const destroyedToo = input.Filters?.backupIds !== undefined || input.Filters?.states !== undefined;
    const direction = input.SortAscending === true ? 1 : -1;
    const all = input.Shared
      ? await sharedBackups(call, parts)
      : (await parts.backups.all(call)).map(({ value }) => value);
    const found = all
      .filter((backup) => (destroyedToo || backup.state !== 'DELETED') && passes(backup))
      .sort((a, b) => direction * (a.created - b.created));
    const { items, next } = pageOf(found, 'DescribeBackups', input, MAX_RESULTS, ({ id }) => id);
    return { Backups: items.map(describeBackup), ...next };
  },
});
