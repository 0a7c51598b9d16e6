/**
 * Lets a node recognise its own batches when it reads them back from the database, so that numbering takes
 * their events from memory (numbering.ts, `OwnBatches`). Only a node that has just numbered keeps them, which
 * is mostly the leader.
 */
import { MIB } from '../../../../base/lru-cache.ts';
import type { LogBatch } from '../../database/contract.ts';
import { toBase64 } from './local/frames.ts';
import type { NewBatch } from './store.ts';

/** The leader numbers every second. */
const KEEP_MS = 1500;
/** Beyond this many bytes of events, new batches are not kept. Numbering verifies and decodes those. */
const KEEP_BYTES = 32 * MIB;

interface Sent {
  readonly data: Uint8Array;
  readonly rawBytes: number;
  readonly time: number;
}

export class SentBatches {
  readonly #byMac = new Map<string, Sent>();
  #bytes = 0;
  #readAt = Number.NEGATIVE_INFINITY;

  add({ data, mac, rawBytes = data.length }: NewBatch): void {
    const time = performance.now();
    for (const [key, sent] of this.#byMac) {
      if (sent.time > time - KEEP_MS) break;
      this.#take(key);
    }
    if (this.#readAt <= time - KEEP_MS || this.#bytes + rawBytes > KEEP_BYTES) return;
    // No two batches have the same MAC, because each has its own number.
    this.#byMac.set(toBase64(mac), { data, rawBytes, time });
    this.#bytes += rawBytes;
  }

  /**
   * Returns the batch with the very `data` that was sent, if the database has returned the same bytes and
   * MAC.
   */
  recognise<Batch extends LogBatch>(batch: Batch): Batch {
    this.#readAt = performance.now();
    const data = this.#take(toBase64(batch.mac))?.data;
    return data !== undefined && Buffer.compare(data, batch.data) === 0 ? { ...batch, data } : batch;
  }

  #take(key: string): Sent | undefined {
    const sent = this.#byMac.get(key);
    this.#byMac.delete(key);
    this.#bytes -= sent?.rawBytes ?? 0;
    return sent;
  }
}
