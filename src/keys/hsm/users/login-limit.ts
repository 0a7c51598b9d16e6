/**
 * Limits how many wrong passwords an HSM checks. It counts them by source address, not by user: an attacker
 * slows down only the attacker's own address, and can neither lock a user out nor find out which users exist.
 */

import { LruCache, MIB, smallValue } from '@lockholm/base/lru-cache';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import { type Rate, TokenBucket } from '@lockholm/base/scheduling/token-bucket';
import { HsmError } from '../protocol/errors.ts';

const PER_SOURCE: Rate = { burst: 10, perSecond: 1 / 30 };
/**
 * A limit that is shared by all addresses without a successful login since the HSM was unlocked, because an
 * attacker may have many addresses.
 */
const PER_UNKNOWN_SOURCES: Rate = { burst: 100, perSecond: 1 / 6 };
const SOURCES = { bytes: 2 * MIB, sizeOf: smallValue };

/** Charges each attempt before the password is checked, and refunds it unless the password was wrong. */
export class LoginLimit {
  readonly #now: () => number;
  readonly #unknownSources = new TokenBucket(PER_UNKNOWN_SOURCES);
  readonly #sources = new LruCache<TokenBucket>(SOURCES);
  /** The addresses from which a login has succeeded. */
  readonly #known = new LruCache<true>(SOURCES);
  /**
   * Serializes the attempts of each address. Otherwise correct passwords in parallel would use up the limit.
   */
  readonly #attempts = new TaskQueue();

  constructor(now: () => number = () => performance.now()) {
    this.#now = now;
  }

  /** Resolves as `check` does. Rejects with `too-many-tries` without calling it if the limit is reached. */
  run(source: string, check: () => Promise<boolean>): Promise<boolean> {
    return this.#attempts.run(() => this.#try(source, check), source);
  }

  async #try(source: string, check: () => Promise<boolean>): Promise<boolean> {
    const now = this.#now();
    const ofSource = this.#sources.get(source) ?? new TokenBucket(PER_SOURCE);
    const allowances = this.#known.get(source) ? [ofSource] : [ofSource, this.#unknownSources];
    const waitMs = Math.max(...allowances.map((each) => each.waitMs(now)));
    if (waitMs > 0) throw tooMany(waitMs);
    this.#sources.set(source, ofSource);
    for (const each of allowances) each.spend(1, now);
    let isWrong = false;
    try {
      isWrong = !(await check());
      if (!isWrong) this.#known.set(source, true);
      return !isWrong;
    } finally {
      if (!isWrong) for (const each of allowances) each.refund(1);
    }
  }
}

const tooMany = (waitMs: number): HsmError =>
  new HsmError('too-many-tries', `too many wrong passwords: try again in ${Math.ceil(waitMs / 1000)} s`);
