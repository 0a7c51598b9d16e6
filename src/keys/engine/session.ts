/** An engine session lasts from the first hello on a socket pair until that pair closes. */
import { randomBytes } from 'node:crypto';

/** Numbers the uses of each key material, so that a missing event shows as a gap in the journal. */
export class Session {
  readonly id: string = randomBytes(16).toString('hex');
  readonly #counters = new Map<string, number>();

  /**
   * Returns the number of this use, starting at 1. One small entry per material is kept until the session
   * ends.
   */
  count(materialId: string): number {
    const value = (this.#counters.get(materialId) ?? 0) + 1;
    this.#counters.set(materialId, value);
    return value;
  }
}
