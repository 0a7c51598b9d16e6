/**
 * The operator operations that report the storage usage of accounts, and that recount it. The figures come
 * from the ledger, which counts the rows and bytes of each account and bucket.
 */

import {
  accountId,
  count,
  flag,
  listOf,
  structure,
  text,
  type ValueOf,
} from '@lockholm/base/aws/operator-shapes';
import { limitsOf } from '@lockholm/platform/api/limits';
import { accountTable, listAccountIds } from '@lockholm/platform/auth/accounts';
import { bytesOf, noAmounts } from '@lockholm/platform/database/charges';
import type { LedgerEntry } from '@lockholm/platform/database/contract';
import { recount } from '@lockholm/platform/database/recount';
import { scanAll, scanSkippingDamage } from '@lockholm/platform/database/scan-all';
import { noSuchAccount } from '@lockholm/platform/service/operator/not-found';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { bucketTable, objectTable, partTable, versionTable } from '@lockholm/s3';
import type { OperatorParts } from '../parts.ts';

export type StorageUsage = ValueOf<typeof output>;

const content = structure({ Objects: count, Bytes: count });
const output = structure({
  Accounts: listOf(
    structure(
      {
        AccountId: accountId,
        /** The sum of `RowBytes`, `ContentBytes` and `VolumeBytes`. It counts towards `Limit`. */
        Bytes: count,
        RowBytes: count,
        ContentBytes: count,
        /** The provisioned size of the account's volumes and snapshots. */
        VolumeBytes: count,
        /**
         * The bytes of the blocks that the account has written to its volumes. Absent if there are none, or
         * if the volume host has not reported yet.
         */
        BlockBytes: count,
        /**
         * The limit in bytes. Absent if the account has no limit, or if it has the default limit
         * (`HasDefaultShare`), which depends on the free space.
         */
        Limit: count,
        HasDefaultShare: flag,
        Hsms: count,
        HsmLimit: count,
        Buckets: listOf(
          structure({
            Name: text,
            Current: content,
            /** Versions that are not current, and delete markers. */
            Older: content,
            /** Parts of uploads that are not complete. */
            Parts: content,
          }),
        ),
      },
      ['BlockBytes', 'Limit', 'HsmLimit'],
    ),
  ),
});

/** Returns the storage usage and limits of accounts, from the usage ledger. */
export const getStorageUsage = ({ rows, store, ledger }: OperatorParts) =>
  operatorOperation({
    name: 'GetStorageUsage',
    /** Without `AccountId`, all accounts are listed. */
    input: structure({ AccountId: accountId }, ['AccountId']),
    output,
    readOnly: true,
    audit: ['AccountId'],
    async run({ AccountId }) {
      const all = await listAccountIds(rows);
      const accounts = (AccountId ? scanAll : scanSkippingDamage)(rows, accountTable, AccountId ?? '');
      const wanted = await Array.fromAsync(accounts, ({ value }) => value);
      if (AccountId !== undefined && wanted.length === 0) throw noSuchAccount(AccountId);
      const usage = new Map((await store.usage(AccountId)).map((each) => [each.account, each]));
      const readSnapshot = await store.readSnapshot();
      const bucketsOf = bucketsIn(await readSnapshot.ledger().finally(() => readSnapshot.close()));
      const Accounts = wanted.map((account) => {
        const used = usage.get(account.id) ?? noAmounts();
        const { bytes, processes } = limitsOf({ account, isAlone: all.length === 1 });
        const BlockBytes = ledger.blocks.bytes.get(account.id);
        return {
          AccountId: account.id,
          Bytes: bytesOf(used),
          RowBytes: used.rowBytes,
          ContentBytes: used.contentBytes,
          VolumeBytes: used.provisionedBytes,
          ...(BlockBytes !== undefined && { BlockBytes }),
          ...(bytes !== 'share' && Number.isFinite(bytes) && { Limit: bytes }),
          HasDefaultShare: bytes === 'share',
          Hsms: used.processes,
          ...(Number.isFinite(processes) && { HsmLimit: processes }),
          Buckets: bucketsOf(account.id),
        };
      });
      return { Accounts };
    },
  });

/** Returns a function that describes the buckets of an account. */
function bucketsIn(entries: readonly LedgerEntry[]) {
  const byPlace = new Map(entries.map((entry) => [`${entry.table}/${entry.bucket}`, entry]));
  const owned = Map.groupBy(
    entries.filter(({ table }) => table === bucketTable.name),
    ({ account }) => account,
  );
  const contentOf = ({ name }: { readonly name: string }, bucket: string) => {
    const { rowCount, contentBytes } = byPlace.get(`${name}/${bucket}`) ?? noAmounts();
    return { Objects: rowCount, Bytes: contentBytes };
  };
  return (account: string) =>
    (owned.get(account) ?? []).map(({ bucket }) => ({
      Name: bucket,
      Current: contentOf(objectTable, bucket),
      Older: contentOf(versionTable, bucket),
      Parts: contentOf(partTable, bucket),
    }));
}

/** Counts all rows again. `Corrected` is the number of entries of the ledger that were wrong. */
export const recountStorage = (parts: OperatorParts) =>
  operatorOperation({
    name: 'RecountStorage',
    input: structure({}),
    output: structure({ Corrected: count }),
    readOnly: false,
    audit: [],
    run: async () => ({ Corrected: (await recount(parts)).length }),
  });
