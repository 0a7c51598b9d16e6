/**
 * Orders the writes of one block that come from different nodes. It is in memory only: see
 * `VolumeClient.callIf`.
 */
export class WriteOrder {
  /**
   * The keys are image and block index. A first write overtakes nothing, so only rewritten blocks have an
   * entry.
   */
  readonly #latest = new Map<string, Map<number, number>>();

  /** Records a write. Returns false if one with a higher sequence number came before it. */
  admit(id: string, index: number, sequence: number): boolean {
    const blocks = this.#latest.get(id);
    if (sequence < (blocks?.get(index) ?? 0)) return false;
    if (sequence > 1) this.#latest.set(id, (blocks ?? new Map()).set(index, sequence));
    return true;
  }

  /** Call it once the image can no longer be written. */
  forget(id: string): void {
    this.#latest.delete(id);
  }
}
