import type { DatabaseSync } from 'node:sqlite';
import type { AccountUsage } from '../contract.ts';
import { accountRange, talliesSql, usageSql } from '../ledger-sql.ts';
import type { StoredTally } from '../tally-contract.ts';

/**
 * Reads the ledger (usage by account) and the tallies (row counts by bucket) from SQLite. Unlike the queries
 * in reads.ts, these queries need the newest schema.
 */
export class Sums {
  readonly #usage;
  readonly #tallies;

  constructor(db: DatabaseSync) {
    this.#usage = db.prepare(usageSql('ledger'));
    this.#tallies = db.prepare(`${talliesSql('tally')} WHERE bucket = ?`);
  }

  usage(account: string | undefined): readonly AccountUsage[] {
    const [$1, $2] = accountRange(account);
    const found: readonly object[] = this.#usage.all({ $1, $2 });
    return found as readonly AccountUsage[];
  }

  tallies(bucket: string): readonly StoredTally[] {
    const found: readonly object[] = this.#tallies.all(bucket);
    return found as readonly StoredTally[];
  }
}
