/**
 * Builds the database changes that insert and update KMS keys. An operation joins them into its single
 * commit.
 */

import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { type KeyFacts, type KeyRecord, keyRowId, keyTable } from './key.ts';
import type { StoredKey } from './key-lookup.ts';

/** Returns the change that inserts a key. It conflicts if the id is taken. */
export const putNewKey = (value: KeyRecord): RowsChange => keyTable.insert(keyRowId(value, value.id), value);

/** Returns the change that replaces a key. It conflicts if the key was modified since it was read. */
export const replaceKey = (stored: StoredKey, value: KeyRecord): RowsChange => keyTable.update(stored, value);

/** Like `replaceKey`, but changes only the given members. */
export const putKey = (stored: StoredKey, change: Partial<KeyFacts>): RowsChange =>
  replaceKey(stored, { ...stored.value, ...change });

/**
 * Returns a change that only increments the version of the key's database row. It is committed with each new
 * alias, so that concurrent calls cannot exceed the alias limit or add an alias to a destroyed key.
 */
export const bumpKeyVersion = (stored: StoredKey): RowsChange => putKey(stored, {});
