import type { Command } from 'commander';
import type { StorageUsage } from '../../services/s3/operator/get-storage-usage.ts';
import { callOperator } from '../operator-client.ts';
import { print, printJson, printTable } from '../output.ts';
import { addServerOptions } from '../program.ts';
import { readableSize } from '../progress.ts';

interface Options {
  readonly data: string;
  readonly json?: boolean;
}

export function registerUsage(storage: Command): void {
  const command = storage
    .command('usage')
    .description('show how much each S3 bucket holds, and the limits of accounts')
    .argument('[account]', 'twelve digits (default: all accounts)');
  addServerOptions(command).action(async (AccountId: string | undefined, { data, json }: Options) => {
    const found = await callOperator(data, 'GetStorageUsage', { AccountId });
    if (json) printJson(found);
    else show(found);
  });
}

function show({ Accounts }: StorageUsage): void {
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
  for (const { AccountId, VolumeBytes } of Accounts)
    if (VolumeBytes) print(`Account ${AccountId} has volumes and snapshots of ${readableSize(VolumeBytes)}.`);
  for (const { AccountId, Bytes, Limit } of Accounts)
    if (Limit !== undefined)
      print(`Account ${AccountId} has stored ${readableSize(Bytes)} of the ${readableSize(Limit)} allowed.`);
}
