import { openReadOnly } from './sqlite/read-only.ts';
import { needsRebuild, requireSpaceForRebuild } from './sqlite/rebuild.ts';
import { StoreError } from './store-errors.ts';

/**
 * Throws StoreError `full` if the next start must copy the database, and lacks the space. A database that is
 * missing or unreadable passes, because the server reports that when it starts.
 */
export function requireSpaceForCopy(path: string): void {
  try {
    using db = openReadOnly(path, true);
    if (needsRebuild(db)) requireSpaceForRebuild(db, path);
  } catch (error) {
    if (error instanceof StoreError) throw error;
  }
}
