import { noResource } from '@lockholm/platform/service/resolvers';
import { operation } from '../dependencies.ts';
import { describeBackup } from '../lifecycle/describe.ts';
import type { BackupRecord } from '../model/backup.ts';
import { sharedBackups } from './shared/backup-policy.ts';
import { filter, pageOf } from './shared/paging.ts';

const MAX_RESULTS = 50;

/**
 * CloudHSM API reference, "DescribeBackups". The default order is newest first. Destroyed backups are listed
 * only when filtering by id or state. Only the owner sees a backup's tags.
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
    // Keep only what sorts and identifies each backup until the page is known.
    const found = [];
    for await (const { value } of input.Shared ? sharedBackups(call, parts) : parts.backups.all(call)) {
      const { account, region, id, created, state } = value;
      if ((destroyedToo || state !== 'DELETED') && passes(value))
        found.push({ account, region, id, created });
    }
    found.sort((a, b) => direction * (a.created - b.created));
    const { items, next } = pageOf(found, 'DescribeBackups', input, MAX_RESULTS, ({ id }) => id);
    const stored = await Array.fromAsync(items, (each) => parts.backups.get(each, each.id));
    const Backups = stored
      .filter((each) => each !== undefined)
      .map(({ value }) => describeBackup(input.Shared ? { ...value, tags: [] } : value));
    return { Backups, ...next };
  },
});
