import { StoreError } from '../../../platform/database/contract.ts';
import type { StoredVersion } from './versions/version-rows.ts';

/**
 * The objects that one call has looked up. A policy can decide by an object's tags, and that decision must
 * not apply to an object that replaces it during the call.
 */
export class ObjectReads {
  readonly #macs = new Map<string, string | undefined>();
  #isPinned = false;

  /** Requires that every further lookup finds what the last one found. Call it before a policy reads tags. */
  pin(): void {
    this.#isPinned = true;
  }

  /**
   * Throws StoreError `conflict` if a pinned object has changed, so that the pipeline authorises the call
   * again.
   */
  record(name: string, row: StoredVersion | undefined): void {
    if (this.#isPinned && this.#macs.has(name) && this.#macs.get(name) !== row?.mac)
      throw new StoreError('conflict', 'an object was changed after the call was authorised');
    this.#macs.set(name, row?.mac);
  }
}
