/**
 * Tracks the outcomes of this node's calls to external key store (XKS) proxies, for metrics, alerts, the
 * server log and DescribeCustomKeyStores. The results never decide whether a proxy is called.
 */
import type { Clock } from '@lockholm/base/clock';
import type { Log } from '@lockholm/base/wire/process-log';
import type { ExternalStoreRecord } from '../../model/external-key-store.ts';
import { type FailureKind, failureKinds, ProxyFailure } from './failures.ts';

/** A store or a key whose latest call failed counts as failing for this long. */
const FAILING_MS = 15 * 60_000;
const LOG_INTERVAL_MS = 60_000;

/** Counts proxy calls by outcome, tracks which stores are failing, and logs failures at a limited rate. */
export class ProxyOutcomes {
  /** The number of calls by outcome, since the start. */
  readonly counts = new Map<FailureKind | 'ok', number>(
    ['ok' as const, ...failureKinds].map((each) => [each, 0]),
  );
  readonly #clock: Clock;
  readonly #warn: Log;
  /** The failure and its time, by the id of each store whose latest call failed. */
  readonly #failed = new Map<string, { readonly time: number; readonly message: string }>();
  /** The proxy's reason, by the ARN of each key whose external key was disabled or missing at its latest use. */
  readonly #refused = new Map<string, { readonly time: number; readonly message: string }>();
  /** The time of the latest line in the log, by account. */
  readonly #logged = new Map<string, number>();

  constructor(clock: Clock, warn: Log) {
    this.#clock = clock;
    this.#warn = warn;
  }

  /**
   * Returns the message that the caller got, if the latest use of one of the store's keys failed recently. It
   * does not count as a failure if a working proxy refused one key, caller or ciphertext.
   */
  recentFailure(storeId: string): string | undefined {
    const failure = this.#failed.get(storeId);
    return failure && this.#clock.now() - failure.time < FAILING_MS ? failure.message : undefined;
  }

  /** Returns the message that the caller got, if the key's external key was unusable at a recent use. */
  latestRefusal(keyArn: string): string | undefined {
    const refusal = this.#refused.get(keyArn);
    return refusal && this.#clock.now() - refusal.time < FAILING_MS ? refusal.message : undefined;
  }

  /** Counts the outcome of `work`, and returns its result or rethrows its error. */
  async ofHealthCheck<T>(store: ExternalStoreRecord, work: Promise<T>): Promise<T> {
    try {
      const result = await work;
      this.#count('ok');
      return result;
    } catch (error) {
      if (error instanceof ProxyFailure) this.#report(store, error);
      throw error;
    }
  }

  /**
   * Like `ofHealthCheck`, and also records whether the store is failing, and whether the external key is
   * unusable. `keyArn` is undefined for a key that does not exist yet.
   */
  async ofKeyUse<T>(store: ExternalStoreRecord, keyArn: string | undefined, work: Promise<T>): Promise<T> {
    try {
      const result = await this.ofHealthCheck(store, work);
      this.#failed.delete(store.id);
      if (keyArn !== undefined) this.#refused.delete(keyArn);
      return result;
    } catch (error) {
      if (!(error instanceof ProxyFailure)) throw error;
      const { isRefusal, kind, publicMessage: message } = error;
      if (!isRefusal) this.#failed.set(store.id, { time: this.#clock.now(), message });
      if (keyArn !== undefined && (kind === 'key-disabled' || kind === 'key-not-found'))
        this.#refused.set(keyArn, { time: this.#clock.now(), message });
      throw error;
    }
  }

  #count(outcome: FailureKind | 'ok'): void {
    this.counts.set(outcome, (this.counts.get(outcome) ?? 0) + 1);
  }

  #report({ account, id, endpoint }: ExternalStoreRecord, failure: ProxyFailure): void {
    this.#count(failure.kind);
    const now = this.#clock.now();
    if (failure.isRefusal || now - (this.#logged.get(account) ?? 0) < LOG_INTERVAL_MS) return;
    this.#logged.set(account, now);
    const facts = { account, store: id, endpoint, kind: failure.kind, detail: failure.message };
    this.#warn('a call to the proxy of an external key store failed', facts);
  }
}
