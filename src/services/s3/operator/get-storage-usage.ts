import { parseAccountId } from '../../../core/ids.ts';
import { listAccounts } from '../../../platform/auth/accounts.ts';
import type { Rows } from '../../../platform/database/rows-contract.ts';
import { noSuchAccount } from '../../../platform/service/operator/not-found.ts';
import { operatorOperation } from '../../../platform/service/operator/operation.ts';
import {
  accountId,
  count,
  listOf,
  structure,
  text,
  type ValueOf,
} from '../../../platform/service/operator/shapes.ts';
import { bucketsOf, bytesOf, measureBucket, type StorageLimits, type Usage } from '../model/storage/usage.ts';

export type StorageUsage = ValueOf<typeof output>;

const usage = structure({ Objects: count, Bytes: count });
const shown = ({ objects, bytes }: Usage) => ({ Objects: objects, Bytes: bytes });
const output = structure({
  Accounts: listOf(
    structure(
      {
        AccountId: accountId,
        /** The bytes that count towards the limit. */
        Bytes: count,
        /** The provisioned size of its volumes and snapshots, if it has any. */
        VolumeBytes: count,
        /** Absent: no limit. */
        Limit: count,
        Buckets: listOf(
          structure({
            Name: text,
            Current: usage,
            /** Versions that are not current. */
            Older: usage,
            /** Parts of uploads that are not complete. */
            Parts: usage,
          }),
        ),
      },
      ['Limit', 'VolumeBytes'],
    ),
  ),
});

/** Measures the buckets of S3. */
export const getStorageUsage = (rows: Rows, limits: StorageLimits) =>
  operatorOperation({
    name: 'GetStorageUsage',
    /** Default: all accounts. */
    input: structure({ AccountId: accountId }, ['AccountId']),
    output,
    readOnly: true,
    approval: 'none',
    audit: ['AccountId'],
    async run({ AccountId }) {
      const all = await listAccounts(rows);
      const wanted = AccountId === undefined ? all : all.filter(({ id }) => id === parseAccountId(AccountId));
      if (AccountId !== undefined && wanted.length === 0) throw noSuchAccount(AccountId);
      const Accounts: StorageUsage['Accounts'][number][] = [];
      for (const { id, storageLimit } of wanted) {
        const Buckets: StorageUsage['Accounts'][number]['Buckets'][number][] = [];
        const VolumeBytes = await limits.measureElsewhere(id);
        let Bytes = VolumeBytes;
        for await (const Name of bucketsOf(rows, id)) {
          const found = await measureBucket(rows, Name);
          const { current, older, parts } = found;
          Buckets.push({ Name, Current: shown(current), Older: shown(older), Parts: shown(parts) });
          Bytes += bytesOf(found);
        }
        Accounts.push({
          AccountId: id,
          Bytes,
          ...(VolumeBytes > 0 && { VolumeBytes }),
          ...(storageLimit !== undefined && { Limit: storageLimit }),
          Buckets,
        });
      }
      return { Accounts };
    },
  });
