/**
 * Deletes access keys. A user's database row lists its access keys, so a deletion must update that row too.
 */

import type { RowsChange, Stored } from '../../database/rows-contract.ts';
import { joinChanges } from '../../database/table.ts';
import { type AccessKey, accessKeyTable } from '../access-keys.ts';
import type { Directory } from './directory.ts';

/** Returns the change that deletes access keys and removes them from their users' lists. */
export async function accessKeyDeletion(
  keys: readonly Stored<AccessKey>[],
  directory: Directory,
): Promise<RowsChange> {
  const changes = keys.map(accessKeyTable.delete);
  const deleted = new Set(keys.map(({ id }) => id));
  for (const userId of new Set(keys.flatMap(({ value }) => value.user ?? []))) {
    const user = await directory.byId('user', userId);
    if (user === undefined) continue;
    const accessKeys = user.value.accessKeys.filter((id) => !deleted.has(id));
    changes.push(await directory.change('user', user, { accessKeys }));
  }
  return joinChanges(changes);
}
