/**
 * Keeps a node with the keys of an earlier seal from writing. `seal rotate` requires that all other nodes are
 * stopped, but one may only be frozen, or may start at that moment. Its rows would get MACs that no other
 * node accepts.
 *
 * Each rotation begins a new *generation* of the seal. A database row marks a generation as ended, and every
 * commit requires that its own generation has no such row.
 */

import { ignoreConflict, isConflict } from '@lockholm/platform/database/conflict';
import { type RowState, type Store, StoreError } from '@lockholm/platform/database/contract';
import { endedSealTable } from '@lockholm/platform/database/nodes';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { withCommit } from '@lockholm/platform/database/with-commit';

/** Returns the condition that a generation has not ended. */
export const endedSeal = (generation: number | undefined): RowState | undefined =>
  generation === undefined ? undefined : { table: endedSealTable.name, id: String(generation), version: 0 };

/**
 * Wraps the database, so that it refuses commits once a generation has ended. `generation` returns undefined
 * to allow all commits.
 */
export function fenceSeal(store: Store, generation: () => number | undefined): Store {
  return withCommit(store, async (change) => {
    const ended = endedSeal(generation());
    if (ended === undefined) return store.commit(change);
    try {
      return await store.commit({ ...change, expect: [...(change.expect ?? []), ended] });
    } catch (error) {
      if (isConflict(error) && (await store.get(ended.table, ended.id)) !== undefined)
        throw new StoreError('unavailable', 'the seal was rotated: restart this node with the new seal');
      throw error;
    }
  });
}

/** Marks a generation of the seal as ended. This MUST precede the replacement of a generation's keys. */
export const endGeneration = (rows: Rows, generation: number): Promise<void> =>
  rows.commit(endedSealTable.insert(String(generation), {})).catch(ignoreConflict);
