/**
 * Limits the customer managed keys of an account in a Region, in any state (KMS developer guide, "Resource
 * quotas": "KMS keys").
 *
 * Keys are counted in memory, because a counter in a database row would serialise all CreateKey calls. The
 * count is reloaded periodically to pick up destroyed keys and the keys of other nodes. The limit can
 * therefore be exceeded by keys that other nodes created since the last reload, and by calls that were in
 * flight during it.
 */

import type { AccountRegion } from '@lockholm/base/ids';
import { accountRegionPrefix } from '@lockholm/base/ids';
import { LruCache, MIB, smallValue } from '@lockholm/base/lru-cache';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { limitExceeded } from '../errors.ts';
import type { Aliases } from './aliases.ts';
import { keyTable } from './key.ts';

interface Count {
  readonly asOf: number;
  readonly found: Promise<{ keys: number }>;
}

const COUNT_TTL_MS = 30_000;
/** The alias prefix of AWS managed keys, which do not count. */
const MANAGED = 'alias/aws/';
const MAX_MANAGED = 1000;

/** Enforces the key quota. `limit` returns the current limit. */
export class KeyQuota {
  readonly #rows: Rows;
  readonly #aliases: Aliases;
  readonly #limit: () => number;
  readonly #counts = new LruCache<Count>({ bytes: 2 * MIB, sizeOf: smallValue });

  constructor(rows: Rows, aliases: Aliases, limit: () => number) {
    this.#rows = rows;
    this.#aliases = aliases;
    this.#limit = limit;
  }

  /**
   * Reserves quota for a new key, and returns a function that releases it. Rejects with
   * LimitExceededException. `time` is the current time in milliseconds.
   */
  async claim(accountRegion: AccountRegion, time: number): Promise<() => void> {
    const count = await this.#count(accountRegion, time).found;
    const limit = this.#limit();
    if (count.keys >= limit)
      throw limitExceeded(
        `The account ${accountRegion.account} has ${count.keys} KMS keys in ${accountRegion.region}, and the limit is ${limit}.`,
      );
    count.keys += 1;
    return () => {
      count.keys -= 1;
    };
  }

  #count(accountRegion: AccountRegion, time: number): Count {
    const prefix = accountRegionPrefix(accountRegion);
    const known = this.#counts.get(prefix);
    if (known !== undefined && Math.abs(time - known.asOf) < COUNT_TTL_MS) return known;
    const count = { asOf: time, found: this.#load(accountRegion, prefix) };
    this.#counts.set(prefix, count);
    count.found.catch(() => this.#counts.delete(prefix));
    return count;
  }

  async #load(accountRegion: AccountRegion, prefix: string): Promise<{ keys: number }> {
    const [all, aliases] = await Promise.all([
      this.#rows.count(keyTable, prefix),
      this.#aliases.list(accountRegion, MANAGED, MAX_MANAGED),
    ]);
    return { keys: all - aliases.filter(({ value }) => value.name.startsWith(MANAGED)).length };
  }
}
