/**
 * Orders writes to the same block that arrive from different nodes, so that a delayed write cannot overwrite
 * a later one. The sequence numbers are kept only in memory. `VolumeClient.callIf` explains why that is
 * enough.
 */

/** The highest sequence number that each rewritten block has received. */
export class WriteOrder {
  /**
   * Keyed by image id, then block index. A first write cannot overtake another, so only rewritten blocks have
   * an entry.
   */
  readonly #latest = new Map<string, Map<number, number>>();

  /** Records a write. Returns false if one with a higher sequence number came before it. */
  admit(id: string, index: number, sequence: number): boolean {
    const blocks = this.#latest.get(id);
    if (sequence < (blocks?.get(index) ?? 0)) return false;
    if (sequence > 1) this.#latest.set(id, (blocks ?? new Map()).set(index, sequence));
    return true;
  }

  /** Drops the entries of an image that can no longer be written. */
  forget(id: string): void {
    this.#latest.delete(id);
  }
}
