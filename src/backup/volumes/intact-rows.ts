/**
 * Lets the backup of volumes continue if the database row of one disk, or of one of its backed-up states
 * (captures), is damaged.
 */

import type { ScanOptions } from '@lockholm/platform/database/contract';
import { isDamaged } from '@lockholm/platform/database/damage';
import { type ReadTable, RowError, type Rows, type Stored } from '@lockholm/platform/database/rows-contract';

/**
 * A view of the rows whose scans skip damaged rows. If `hasSkipped` is set, the caller MUST NOT conclude that
 * a row which it did not get does not exist.
 */
export class IntactRows implements Pick<Rows, 'scan'> {
  hasSkipped = false;
  readonly #rows: Pick<Rows, 'scan' | 'scanPastDamage'>;

  constructor(rows: Pick<Rows, 'scan' | 'scanPastDamage'>) {
    this.#rows = rows;
  }

  async scan<T>(table: ReadTable<T>, prefix: string, options: ScanOptions): Promise<readonly Stored<T>[]> {
    try {
      return await this.#rows.scan(table, prefix, options);
    } catch (error) {
      if (!(error instanceof RowError)) throw error;
    }
    this.hasSkipped = true;
    const page = await this.#rows.scanPastDamage(table, prefix, options);
    const intact = page.filter((row): row is Stored<T> => !isDamaged(row));
    const last = page[options.limit - 1];
    if (last === undefined || intact.length === page.length) return intact;
    // A short page would end the caller's scan.
    const rest = { after: last.id, limit: options.limit - intact.length };
    return [...intact, ...(await this.scan(table, prefix, rest))];
  }
}
