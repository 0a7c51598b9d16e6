/**
 * Orders writes to the same block of a snapshot that arrive from different nodes of the server, so that a
 * delayed write cannot overwrite a later write. The sequence numbers are kept only in memory. That is enough,
 * because a node sends a write only to the host process that it was connected to when it last checked the
 * write (`VolumeClient.callIf`). A delayed write therefore never reaches a restarted host.
 */

/** The highest sequence number that each rewritten block has received. */
export class WriteOrder {
  /**
   * Keyed by the id of the image (the snapshot's content), then block index. A first write cannot overtake
   * another, so only rewritten blocks have an entry.
   */
  readonly #latest = new Map<string, Map<number, number>>();

  /** Records a write. Returns false if a write with a higher sequence number came before it. */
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
