/**
 * Divides a memory budget among parties (tenants or callers). While the budget lasts, any party may use all
 * of it. Once it is exceeded, only the parties that hold more than an equal share count as over their share.
 * So a party that hoards memory cannot starve the others.
 */
export class MemoryShares {
  readonly #budget: number;
  readonly #held = new Map<string, number>();
  #total = 0;

  /** `budget` is in bytes. */
  constructor(budget: number) {
    this.#budget = budget;
  }

  isOverShare(party: string): boolean {
    return this.#total > this.#budget && (this.#held.get(party) ?? 0) > this.#budget / this.#held.size;
  }

  /** Counts bytes against a party. The caller MUST call the result once, when they are freed. */
  hold(party: string, bytes: number): () => void {
    this.#add(party, bytes);
    return () => this.#add(party, -bytes);
  }

  #add(party: string, bytes: number): void {
    const held = (this.#held.get(party) ?? 0) + bytes;
    if (held === 0) this.#held.delete(party);
    else this.#held.set(party, held);
    this.#total += bytes;
  }
}
