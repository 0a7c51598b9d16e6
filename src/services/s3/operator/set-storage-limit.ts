import { rootArn } from '../../../core/ids.ts';
import { type Account, accountTable } from '../../../platform/auth/accounts.ts';
import type { Rows } from '../../../platform/database/rows-contract.ts';
import { noSuchAccount } from '../../../platform/service/operator/not-found.ts';
import { operatorOperation } from '../../../platform/service/operator/operation.ts';
import { accountId, count, structure } from '../../../platform/service/operator/shapes.ts';

/** Sets the maximum total size of an account's buckets, volumes and snapshots, in bytes. */
export const setStorageLimit = (rows: Rows) =>
  operatorOperation({
    name: 'SetStorageLimit',
    /** Omitting `Limit` removes the limit. */
    input: structure({ AccountId: accountId, Limit: { ...count, min: 0 } }, ['Limit']),
    output: structure({}),
    readOnly: false,
    approval: 'none',
    audit: ['AccountId', 'Limit'],
    async run({ AccountId, Limit }, call) {
      const found = await rows.get(accountTable, AccountId);
      if (found === undefined) throw noSuchAccount(AccountId);
      const { storageLimit: _, ...account } = found.value;
      const value: Account = Limit === undefined ? account : { ...account, storageLimit: Limit };
      call.record.resources.push(rootArn(account.id));
      await call.commit(accountTable.update(found, value));
      return {};
    },
  });
