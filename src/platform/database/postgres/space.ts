/** PostgreSQL does not report its free space, so it is estimated from the size that the operator has declared. */

import { repeat } from '../../../core/repeat.ts';
import type { FreeSpace } from '../../files/disk-space.ts';
import type { Queryable } from './database.ts';

const MEASURE_MS = 5000;

export class DatabaseSpace {
  readonly #database: Queryable;
  readonly #capacity: () => number;
  readonly #stopMeasuring = repeat(MEASURE_MS, () => this.#measure());
  #used = 0;

  /** `capacity` returns bytes, or 0 if they are not known. */
  constructor(database: Queryable, capacity: () => number) {
    this.#database = database;
    this.#capacity = capacity;
    void this.#measure();
  }

  /** As of the last measurement. The numbers are infinite if the capacity is not known. */
  get free(): FreeSpace {
    const total = this.#capacity() || Infinity;
    return { bytes: Math.max(0, total - this.#used), files: Infinity, total };
  }

  [Symbol.dispose](): void {
    this.#stopMeasuring();
  }

  async #measure(): Promise<void> {
    if (this.#capacity() === 0) return;
    const sql = 'SELECT pg_database_size(current_database())::float8 AS used';
    // The catch-up reports an outage.
    const [found] = await this.#database.query<{ used: number }>(sql).catch(() => []);
    this.#used = found?.used ?? this.#used;
  }
}
