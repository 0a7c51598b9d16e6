/**
 * Caches the batches of audit events that this node has sent to PostgreSQL. *Numbering*, the step that gives
 * events their indexes, later reads each batch back. It can then take the events from memory instead of
 * verifying and decoding them (`OwnBatches` in numbering.ts). Only a node that has recently run numbering
 * keeps its batches, and that node is usually the cluster's leader.
 */
import { MIB } from '@lockholm/base/lru-cache';
import type { LogBatch } from '../../database/contract.ts';
import { toBase64 } from './local/frames.ts';
import type { NewBatch } from './store.ts';

/** How long a batch is kept. The leader runs numbering every second. */
const KEEP_MS = 1500;
/** Beyond this many bytes of events, new batches are not kept. Numbering verifies and decodes those. */
const KEEP_BYTES = 32 * MIB;

interface Sent {
  readonly data: Uint8Array;
  readonly rawBytes: number;
  readonly time: number;
}

/** The recently sent batches, by MAC. */
export class SentBatches {
  readonly #byMac = new Map<string, Sent>();
  #bytes = 0;
  /** When this node last read a batch for numbering. */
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
   * Returns the batch with the same `data` object that was sent, if the database has returned identical bytes
   * and MAC.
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
