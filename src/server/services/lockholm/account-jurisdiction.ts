/**
 * GetAccountLaw and PutAccountLaw, which read and set the jurisdictions that an account declares itself
 * subject to. The declaration affects only the custody report for that account's own data.
 */

import { validationError } from '../../../base/errors.ts';
import { parseJurisdiction, unknownJurisdiction } from '../../../custody/jurisdictions.ts';
import { accountTable, getAccount } from '../../platform/auth/accounts.ts';
import { noResource } from '../../platform/service/resolvers.ts';
import { operation } from './operation.ts';

export const getAccountLaw = operation('GetAccountLaw', {
  on: noResource,
  accepts: 'all',
  readOnly: true,
  audit: [],
  run: async (_input, { account }, _, { rows }) => ({ Laws: (await getAccount(rows, account))?.laws ?? [] }),
});

export const putAccountLaw = operation('PutAccountLaw', {
  on: noResource,
  accepts: 'all',
  readOnly: false,
  audit: ['Laws'],
  async run({ Laws }, call, _, { rows }) {
    const parsed = Laws.map((name) => {
      const law = parseJurisdiction(name);
      if (law === undefined) throw validationError(`${unknownJurisdiction(name)}.`);
      return law;
    });
    const laws = [...new Set(parsed)];
    const stored = await rows.get(accountTable, call.account);
    if (stored === undefined) throw validationError(`There is no account ${call.account}.`);
    await call.commit(accountTable.update(stored, { ...stored.value, laws }));
    return { Laws: laws };
  },
});
