export interface Rate {
  /** The tokens in a full bucket. */
  readonly burst: number;
  readonly perSecond: number;
}

/** A token-bucket rate limiter, which starts full. Every `now` is in milliseconds, from the same clock. */
export class TokenBucket {
  readonly #rate: Rate;
  /** The spent tokens, in thousandths, so that integer rates and times cause no rounding. */
  #spent = 0;
  #at = 0;

  constructor(rate: Rate) {
    this.#rate = rate;
  }

  /** Takes one token. Returns false if there is none. */
  take(now: number): boolean {
    if (this.waitMs(now) > 0) return false;
    this.spend(1, now);
    return true;
  }

  /** Returns the milliseconds until a token is available, or 0 if one is available now. */
  waitMs(now: number): number {
    this.#refill(now);
    const missing = this.#spent - (this.#rate.burst - 1) * 1000;
    return missing > 0 ? missing / this.#rate.perSecond : 0;
  }

  /** Takes tokens even if that leaves a debt, for costs that are known only afterwards. */
  spend(tokens: number, now: number): void {
    this.#refill(now);
    this.#spent += tokens * 1000;
  }

  refund(tokens: number): void {
    this.#spent = Math.max(0, this.#spent - tokens * 1000);
  }

  #refill(now: number): void {
    // If the clock is set back, the bucket must not lose tokens.
    const passed = Math.max(0, now - this.#at);
    this.#spent = Math.max(0, this.#spent - passed * this.#rate.perSecond);
    this.#at = now;
  }
}
