/**
 * Serves the signed receipts of key exports to the host. They contain no secret, so a zeroized HSM still
 * returns them until its process exits, in case the host has not read them yet.
 */
import { EXPORTS_PAGE } from '../protocol/host-messages.ts';
import type { Keys } from './keys.ts';

export type ExportReceipt = ReturnType<Keys['everyExport']>[number];

/** Reads receipts from the HSM's stored objects or, after zeroization, from a copy in memory. */
export class ExportReceipts {
  #kept: readonly ExportReceipt[] | undefined;

  /** Copies the stored receipts into memory. It MUST be called before the HSM is erased. */
  keep(keys: Keys): void {
    this.#kept = keys.everyExport();
  }

  /** The number of receipts that were copied into memory. */
  get kept(): number {
    return this.#kept?.length ?? 0;
  }

  /**
   * Returns the page of receipts that follows the id `after`, in the order of ids. Throws `state` if the HSM
   * is locked.
   */
  page(after: string, unlockedKeys: () => Keys): readonly ExportReceipt[] {
    const all = this.#kept ?? unlockedKeys().everyExport();
    return all.filter(({ id }) => id > after).slice(0, EXPORTS_PAGE);
  }
}
