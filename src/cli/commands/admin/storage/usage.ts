/** `lockholm admin storage usage`: shows the storage that each account and bucket uses. */

import type { StorageUsage } from '@lockholm/operator/accounts/get-storage-usage';
import type { Command } from 'commander';
import { callOperator } from '../../../client/operator-client.ts';
import { addServerOptions } from '../../../program/program.ts';
import { print, printJson, printTable } from '../../../terminal/output.ts';
import { readableSize } from '../../../terminal/progress.ts';
import { printIncomplete } from '../../backup/list.ts';

export function registerUsage(storage: Command): void {
  const command = storage
    .command('usage')
    .description('Show the storage used by each account and bucket, and the account limits')
    .argument('[account]', 'the 12-digit account ID (default: all accounts)')
    .option('--recount', 'recount all rows first, in case the database was changed outside Lockholm');
  addServerOptions(command).action(async (AccountId, { data, json, recount }) => {
    if (recount) await callOperator(data, 'RecountStorage', {});
    const found = await callOperator(data, 'GetStorageUsage', { AccountId });
    if (json) return printJson(found);
    show(found);
    printIncomplete((await callOperator(data, 'ListBackups', {})).Backups);
  });
}

function show({ Accounts }: StorageUsage): void {
  printTable(
    ['ACCOUNT', 'RECORDS', 'CONTENT', 'VOLUMES', 'TOTAL', 'LIMIT', 'HSMS'],
    Accounts.map(({ AccountId, Limit, HasDefaultShare, Hsms, HsmLimit, ...sizes }) => [
      AccountId,
      ...[sizes.RowBytes, sizes.ContentBytes, sizes.VolumeBytes, sizes.Bytes].map((bytes) =>
        readableSize(bytes),
      ),
      Limit === undefined ? (HasDefaultShare ? 'default' : 'none') : readableSize(Limit),
      HsmLimit === undefined ? String(Hsms) : `${Hsms} of ${HsmLimit}`,
    ]),
  );
  for (const { AccountId, BlockBytes } of Accounts)
    if (BlockBytes !== undefined)
      print(
        `Account ${AccountId} has written ${readableSize(BlockBytes)} of blocks to volumes and snapshots.`,
      );
  for (const { AccountId, Bytes, Limit } of Accounts)
    if (Limit !== undefined && Bytes >= Limit)
      print(`Account ${AccountId} is over its limit, and can add nothing.`);
  if (Accounts.some(({ HasDefaultShare }) => HasDefaultShare))
    print(
      "By default, an account's records, content and blocks may take 8/9 of the space that the others leave.",
    );
  print('Overwritten and deleted content is not counted here, but a backup keeps it for backup-days.');
  print('');
  const buckets = Accounts.flatMap(({ AccountId, Buckets }) =>
    Buckets.map(({ Name, Current, Older, Parts }) => [
      AccountId,
      Name,
      String(Current.Objects),
      ...[Current, Older, Parts].map(({ Bytes }) => readableSize(Bytes)),
    ]),
  );
  if (buckets.length === 0) print('There are no buckets.');
  else printTable(['ACCOUNT', 'BUCKET', 'OBJECTS', 'SIZE', 'OLDER VERSIONS', 'OPEN UPLOADS'], buckets);
}
