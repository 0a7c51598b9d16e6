/**
 * Deletes access keys. A user's database row lists its access keys, so a deletion must update that row too.
 */

import type { RowsChange, Stored } from '../../database/rows-contract.ts';
import { joinChanges } from '../../database/table.ts';
import { type AccessKey, accessKeyTable } from '../access-keys.ts';
import type { Directory } from './directory.ts';

/** Returns the change that deletes an access key and removes it from its user's list. */
export async function accessKeyDeletion(
  stored: Stored<AccessKey>,
  directory: Directory,
): Promise<RowsChange> {
  const { id, value } = stored;
  const user = value.user === undefined ? undefined : await directory.byId('user', value.user);
  const deletion = accessKeyTable.delete(stored);
  if (user === undefined) return deletion;
  const accessKeys = user.value.accessKeys.filter((each) => each !== id);
  return joinChanges(await directory.change('user', user, { accessKeys }), deletion);
}
