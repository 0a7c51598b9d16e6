/**
 * Creates the IAM administrator that a new account gets for daily work, so that its root access key can be
 * stored safely.
 */

import type { Clock } from '@lockholm/base/clock';
import type { AccountId } from '@lockholm/base/ids';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import type { Rows, RowsChange } from '../database/rows-contract.ts';
import { joinChanges } from '../database/table.ts';
import { type NewAccessKey, newUserAccessKey } from './access-keys.ts';
import { Directory } from './directory/directory.ts';

export const ADMINISTRATOR = 'administrator';

export interface NewAdministrator {
  readonly accessKey: NewAccessKey;
  /** Creates the user with its access key. */
  readonly change: RowsChange;
}

/**
 * Returns the database change that creates a user with AdministratorAccess and one access key, for the caller
 * to commit.
 */
export async function newAdministrator(
  { rows, engine, clock }: { readonly rows: Rows; readonly engine: Engine; readonly clock: Clock },
  account: AccountId,
): Promise<NewAdministrator> {
  const { value, change } = await new Directory(rows).create('user', {
    account,
    name: ADMINISTRATOR,
    path: '/',
    created: clock.now(),
    tags: [],
    attached: ['arn:aws:iam::aws:policy/AdministratorAccess'],
    inline: {},
    groups: [],
    accessKeys: [],
    boundary: null,
  });
  const accessKey = await newUserAccessKey(engine, clock, value);
  // Add the new access key to the user's row.
  const put = (change.put ?? []).map((row) =>
    row.table === 'iam' ? { ...row, value: { ...value, accessKeys: [accessKey.accessKeyId] } } : row,
  );
  return { accessKey, change: joinChanges({ put }, accessKey.change) };
}
