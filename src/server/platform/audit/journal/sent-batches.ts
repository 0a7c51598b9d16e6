/**
 * Lets a node recognise its own batches when it reads them back from the database, so that numbering takes
 * their events from memory (numbering.ts, `OwnBatches`). Only a node that has just numbered keeps them, which
 * is mostly the leader.
 */
import type { LogBatch } from '../../database/contract.ts';
import { toBase64 } from './local/frames.ts';

/** The leader numbers every second. */
const KEEP_MS = 1500;

export class SentBatches {
  readonly #byMac = new Map<string, { readonly data: Uint8Array; readonly time: number }>();
  #readAt = Number.NEGATIVE_INFINITY;

  add({ data, mac }: LogBatch): void {
    const time = performance.now();
    for (const [key, sent] of this.#byMac) {
      if (sent.time > time - KEEP_MS) break;
      this.#byMac.delete(key);
    }
    if (this.#readAt > time - KEEP_MS) this.#byMac.set(toBase64(mac), { data, time });
  }

  /**
   * Returns the batch with the very `data` that was sent, if the database has returned the same bytes and
   * MAC.
   */
  recognise<Batch extends LogBatch>(batch: Batch): Batch {
    this.#readAt = performance.now();
    const key = toBase64(batch.mac);
    const data = this.#byMac.get(key)?.data;
    this.#byMac.delete(key);
    return data !== undefined && Buffer.compare(data, batch.data) === 0 ? { ...batch, data } : batch;
  }
}
