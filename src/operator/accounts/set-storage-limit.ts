import { rootArn } from '../../core/ids.ts';
import { accountTable } from '../../platform/auth/accounts.ts';
import { noSuchAccount } from '../../platform/service/operator/not-found.ts';
import { operatorOperation } from '../../platform/service/operator/operation.ts';
import { accountId, count, flag, structure } from '../../platform/service/operator/shapes.ts';
import type { OperatorParts } from '../parts.ts';

/** Sets the limits of an account: docs/decisions/ledger.md. */
export const setStorageLimit = ({ rows }: OperatorParts) =>
  operatorOperation({
    name: 'SetStorageLimit',
    /** `Limit` is in bytes. Without it, the default applies, or no limit if `Unlimited` is set. Without `Hsms`, that limit stays. */
    input: structure(
      { AccountId: accountId, Limit: { ...count, min: 0 }, Unlimited: flag, Hsms: { ...count, min: 0 } },
      ['Limit', 'Unlimited', 'Hsms'],
    ),
    output: structure({}),
    readOnly: false,
    audit: ['AccountId', 'Limit', 'Unlimited', 'Hsms'],
    async run({ AccountId, Limit, Unlimited, Hsms }, call) {
      const found = await rows.get(accountTable, AccountId);
      if (found === undefined) throw noSuchAccount(AccountId);
      const { storageLimit: _, ...account } = found.value;
      const storageLimit = Limit ?? (Unlimited ? null : undefined);
      call.record.resources.push(rootArn(account.id));
      await call.commit(
        accountTable.update(found, {
          ...account,
          ...(storageLimit !== undefined && { storageLimit }),
          ...(Hsms !== undefined && { hsmLimit: Hsms }),
        }),
      );
      return {};
    },
  });
