/**
 * Issuers whose keys come from a file (docs/internals/decisions/issuer-files.md).
 *
 * The server cannot see where a file came from. Its supplier may have added a key of their own, and can then
 * sign any token. So the supplier counts as the issuer, besides those who run the issuer.
 */

import type { Delivery } from '../../platform/audit/views/deliveries.ts';
import { originOf } from './issued.ts';
import type { People } from './people.ts';
import type { SuppliedIssuer } from './sources.ts';

export class Issuers {
  readonly #files: readonly SuppliedIssuer[];

  constructor(files: readonly SuppliedIssuer[]) {
    this.#files = files;
  }

  /**
   * Returns the origin of the tokens that an account accepts under an issuer's name. If the name means
   * different clusters in different accounts, it is `issuer NAME for ACCOUNT`, so that neither the access nor
   * the declared law of one cluster counts for another.
   */
  originIn(name: string, account: string): string {
    const files = this.#files.filter((file) => file.name === name);
    const isUnique = files.length <= 1 && files.every(({ accounts }) => accounts.includes(account));
    return isUnique ? `issuer ${name}` : `issuer ${name} for ${account}`;
  }

  /** The journal has only the issuer's name as the holder of a session. Replaces that by its origin. */
  withOrigin(delivery: Delivery): Delivery {
    const name = /^issuer (.+)$/.exec(delivery.holder)?.[1];
    return name === undefined
      ? delivery
      : { ...delivery, holder: this.originIn(name, originOf(delivery.of)) };
  }

  /** Returns who has supplied the keys of an origin. That is all staff, unless a declared party is named. */
  suppliersOf(origin: string, people: People): readonly string[] {
    const file = this.#files.find(({ name, accounts }) =>
      accounts.some((account) => this.originIn(name, account) === origin),
    );
    if (file === undefined) return [];
    const named = people.named.filter((party) => party === file.suppliedBy);
    return named.length > 0 ? named : people.of('staff');
  }

  /** The parties that files are said to come from. */
  get namedSuppliers(): readonly string[] {
    return this.#files.flatMap(({ suppliedBy }) => suppliedBy ?? []);
  }
}
