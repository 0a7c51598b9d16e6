/** Traces sessions and access keys back to whoever caused their creation. */
import { type Delivery, UNKNOWN_HOLDER } from '../../platform/audit/views/deliveries.ts';

/** The journal's record of credentials. */
export class Issued {
  readonly all: readonly Delivery[];
  /** The journal cannot say who received anything before this time, in ms since the epoch. -1 if it has no gap. */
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

  /** Returns the delivery's holder, those who had that holder's credentials at the time, and so on. */
  holdersOf(delivery: Delivery): ReadonlySet<string> {
    const chain = new Set([delivery]);
    for (const { holder, first, last, accessKeyId } of chain) {
      const lastCall = accessKeyId === undefined ? last : first;
      for (const earlier of this.#byPrincipal.get(holder) ?? [])
        if (earlier.first <= lastCall && earlier.last >= first) chain.add(earlier);
    }
    return new Set(Array.from(chain, ({ holder }) => holder));
  }
}

/** Returns the account of a user or role. Other holders stand for themselves. */
export const originOf = (holder: string): string => /^([0-9]{12})\//.exec(holder)?.[1] ?? holder;
