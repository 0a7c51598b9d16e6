/**
 * Measures the free space in PostgreSQL. No SQL function reports free space. It is therefore estimated from
 * the size that the operator has declared, or read with `df` if the database's role may run programs on its
 * machine.
 */

import type { FreeSpace } from '@lockholm/base/files/disk-space';
import { repeat } from '@lockholm/base/scheduling/repeat';
import type { Queryable } from './database.ts';

const MEASURE_MS = 5000;
const UNKNOWN: FreeSpace = { bytes: Infinity, files: Infinity, total: Infinity };

const USED = 'SELECT pg_database_size(current_database())::float8 AS used';
const DISK = 'SELECT * FROM lockholm.measure_disk()';
/**
 * Estimates the reusable space, because an exact figure would need a read of the whole table. Whatever
 * exceeds twice the rows' size counts as unused.
 */
const REUSABLE = `SELECT greatest(0, pg_table_size('lockholm.stored_row') - 2 * coalesce(sum(row_bytes), 0)) AS bytes
  FROM lockholm.ledger`;

/** Measures the database's free space every five seconds, until it is disposed. */
export class DatabaseSpace {
  readonly #database: Queryable;
  readonly #capacity: () => number;
  readonly #stopMeasuring = repeat(MEASURE_MS, () => this.measure());
  #used = 0;
  #disk = UNKNOWN;
  #declared = UNKNOWN;
  #reusable = 0;

  /** `capacity` returns the database's declared size in bytes, or 0 if no size is declared. */
  constructor(database: Queryable, capacity: () => number) {
    this.#database = database;
    this.#capacity = capacity;
  }

  /**
   * The result of the last measurement. It is the same object until the next measurement. The numbers are
   * infinite if the space is not known.
   */
  get free(): FreeSpace {
    const total = this.#capacity();
    if (total === 0) return this.#disk;
    if (total !== this.#declared.total)
      this.#declared = { bytes: Math.max(0, total - this.#used), files: Infinity, total };
    return this.#declared;
  }

  /** An estimate of the bytes that deleted rows have left for new rows. */
  get reusable(): number {
    return this.#reusable;
  }

  [Symbol.dispose](): void {
    this.#stopMeasuring();
  }

  /**
   * Measures now. After a failure it keeps the last measurement and does not reject, because outages are
   * reported elsewhere (../catch-up.ts).
   */
  async measure(): Promise<void> {
    const first = async <T extends object>(sql: string) =>
      (await this.#database.query<T>(sql).catch(() => []))[0];
    if (this.#capacity() === 0) {
      const disk = await first<Pick<FreeSpace, 'bytes' | 'total'>>(DISK);
      if (disk !== undefined) this.#disk = { ...disk, files: Infinity };
    } else {
      this.#used = (await first<{ used: number }>(USED))?.used ?? this.#used;
      this.#declared = UNKNOWN;
    }
    if (this.free.total < Infinity) this.#reusable = (await first<{ bytes: number }>(REUSABLE))?.bytes ?? 0;
  }
}
