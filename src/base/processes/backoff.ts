import { exponentialBackoff } from '../scheduling/retry.ts';

/** How long to wait before a child process is restarted. */
export interface BackoffOptions {
  /**
   * The pause before the second quick restart in a row. Each further one doubles it. The first restart is
   * immediate.
   */
  readonly firstMs: number;
  readonly capMs: number;
  /** A child that ran at least this long counts as stable, which resets the pause. */
  readonly stableMs: number;
}

export const defaultBackoff: BackoffOptions = { firstMs: 50, capMs: 2_000, stableMs: 2_000 };

/** Capped exponential backoff without jitter. */
export class Backoff {
  readonly #options: BackoffOptions;
  /** The number of consecutive runs that ended before `stableMs`. */
  #quickDeaths = 0;

  constructor(options: BackoffOptions) {
    this.#options = options;
  }

  /** Returns the pause in milliseconds after a child that ran for `livedMs`. */
  next(livedMs: number): number {
    const { firstMs, capMs, stableMs } = this.#options;
    if (livedMs >= stableMs) this.#quickDeaths = 0;
    const deaths = this.#quickDeaths;
    this.#quickDeaths += 1;
    return deaths === 0 ? 0 : exponentialBackoff(firstMs, capMs)(deaths);
  }
}
