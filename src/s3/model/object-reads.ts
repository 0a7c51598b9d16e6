import { StoreError } from '@lockholm/platform/database/contract';
import type { StoredVersion } from './versions/version-rows.ts';

/**
 * Records the objects that one call has looked up, and detects if one is replaced during the call. A policy
 * can allow access because of an object's tags, and that decision must not carry over to a different object.
 */
export class ObjectReads {
  /** The MAC of the database row that each lookup found. The MAC changes whenever the row changes. */
  readonly #macs = new Map<string, string | undefined>();
  #isPinned = false;

  /**
   * Requires every later lookup to find the same row as the previous one. Call it before a policy reads tags.
   */
  pin(): void {
    this.#isPinned = true;
  }

  /**
   * Records a lookup. Throws StoreError `conflict` if a pinned object has changed, so that the pipeline
   * authorizes the call again.
   */
  record(name: string, row: StoredVersion | undefined): void {
    if (this.#isPinned && this.#macs.has(name) && this.#macs.get(name) !== row?.mac)
      throw new StoreError('conflict', 'an object was changed after the call was authorized');
    this.#macs.set(name, row?.mac);
  }
}
