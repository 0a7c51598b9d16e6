/**
 * Traces sessions and access keys back to the callers that created them, so that a read by a role also counts
 * for each caller that had assumed the role. The custody report uses this to find past readers. The input is
 * "deliveries" from the audit log: records that a caller (`holder`) received the credentials of a principal
 * (`of`) for a period.
 */
import { type Delivery, UNKNOWN_HOLDER } from '@lockholm/platform/audit/views/deliveries';

/** The audit log's record of issued credentials. */
export class Issued {
  readonly all: readonly Delivery[];
  /**
   * The audit log does not record who received credentials before this time, in milliseconds since the epoch.
   * It is -1 if the log is complete.
   */
  readonly unknownUntil: number;
  readonly #byPrincipal: ReadonlyMap<string, readonly Delivery[]>;

  constructor(all: readonly Delivery[]) {
    this.all = all;
    this.#byPrincipal = Map.groupBy(all, ({ of }) => of);
    this.unknownUntil = all.reduce(
      (until, { holder, last }) => (holder === UNKNOWN_HOLDER ? Math.max(until, last) : until),
      -1,
    );
  }

  /**
   * Returns the delivery's holder, every caller that had this holder's credentials at the time, and so on,
   * recursively.
   */
  holdersOf(delivery: Delivery): ReadonlySet<string> {
    return new Set(Array.from(this.#chainOf(delivery), ({ holder }) => holder));
  }

  /**
   * Returns those of `holdersOf` that called before anyone else had obtained their credentials through the
   * API. For a user or a root user, this means an access key that the operator created.
   */
  firstHoldersOf(delivery: Delivery): readonly string[] {
    const isFirst = ({ holder, first }: Delivery) =>
      !this.#byPrincipal.get(holder)?.some((earlier) => earlier.holder !== holder && earlier.first < first);
    return [...this.#chainOf(delivery)].filter(isFirst).map(({ holder }) => holder);
  }

  /** Returns when the earliest of the holders from `holdersOf` got its credentials, in ms since the epoch. */
  beginningOf(delivery: Delivery): number {
    return this.#chainOf(delivery)
      .values()
      .reduce((time, { first }) => Math.min(time, first), Infinity);
  }

  #chainOf(delivery: Delivery): ReadonlySet<Delivery> {
    const chain = new Set([delivery]);
    for (const { holder, first, last, accessKeyId } of chain) {
      const lastCall = accessKeyId === undefined ? last : first;
      for (const earlier of this.#byPrincipal.get(holder) ?? [])
        if (earlier.first <= lastCall && earlier.last >= first) chain.add(earlier);
    }
    return chain;
  }
}

/** Returns the account ID if the holder is a user or role (`ACCOUNT/ID`), and otherwise the holder itself. */
export const originOf = (holder: string): string => /^([0-9]{12})\//.exec(holder)?.[1] ?? holder;
