/**
 * Measurement inside a load process. The measured interval begins and ends on a response, so that a few slow
 * requests are counted as accurately as many fast ones.
 */
import { createHistogram, performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import type { LoadResult, Span } from './harness/load-contract.ts';

/** How long to wait for the response that begins or ends the interval. */
const RESPONSE_TIMEOUT_MS = 30_000;

/**
 * Counts responses and errors. Latencies go into an HDR histogram with three significant figures, in
 * microseconds.
 */
export class Meter {
  readonly #latencies = createHistogram({ figures: 3 });
  #answers = 0;
  #errors = 0;
  #firstError = '';
  #measuring = false;
  #next = Promise.withResolvers<void>();

  answered(milliseconds: number): void {
    if (this.#measuring) {
      this.#answers += 1;
      this.#latencies.record(Math.max(1, Math.round(milliseconds * 1000)));
    }
    this.#notify();
  }

  failed(reason: string): void {
    this.#errors += 1;
    this.#firstError ||= reason;
    this.#notify();
  }

  /** Waits for the warm-up, calls `begin`, then measures. */
  async measure({ warmUpMs, measureMs }: Span, begin: () => void): Promise<LoadResult> {
    await sleep(warmUpMs);
    await this.#waitForResponse();
    begin();
    const started = performance.now();
    this.#measuring = true;
    await sleep(measureMs);
    await this.#waitForResponse();
    this.#measuring = false;
    const seconds = (performance.now() - started) / 1000;
    const ms = (microseconds: number) => (this.#answers === 0 ? 0 : microseconds / 1000);
    return {
      seconds,
      answers: this.#answers,
      errors: this.#errors,
      firstError: this.#firstError,
      p50Ms: ms(this.#latencies.percentile(50)),
      p99Ms: ms(this.#latencies.percentile(99)),
      maxMs: ms(this.#latencies.max),
    };
  }

  /** Resolves at the next response or failure, or after the timeout. */
  async #waitForResponse(): Promise<void> {
    const timer = new AbortController();
    const waited = sleep(RESPONSE_TIMEOUT_MS, undefined, { signal: timer.signal }).catch(() => undefined);
    await Promise.race([this.#next.promise, waited]);
    timer.abort();
  }

  #notify(): void {
    const { resolve } = this.#next;
    this.#next = Promise.withResolvers<void>();
    resolve();
  }
}
