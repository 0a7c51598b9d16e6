/**
 * Tracks who could forge the tokens of an OIDC issuer whose signing keys come from a file, for the custody
 * report (docs/internals/decisions/issuer-files.md). An "origin" is a starting point of the search for access
 * in reach.ts, such as `issuer HOST`.
 *
 * The server cannot verify where a file of signing keys came from. Its supplier may have added a key of their
 * own, and can then sign any token. So the supplier counts as the issuer, in addition to the company that
 * runs the issuer.
 *
 * A former supplier can no longer sign tokens, but may hold any session that was issued in its time. The
 * former supplier gets an origin of its own, which holds those sessions and cannot obtain new ones, like an
 * issuer whose OIDC provider was deleted. The same applies to a company that was once declared to run an
 * issuer.
 */

import { issuerParty } from '../../../../custody/names.ts';
import { People } from '../../../../custody/people.ts';
import { type Delivery, MAX_SESSION_MS } from '../../../platform/audit/views/deliveries.ts';
import type { DeclaredSince, Sources, SuppliedIssuer } from '../../sources/index.ts';
import { declaredFacts, originOf } from '../../sources/index.ts';

export type IssuerSources = Pick<Sources, 'suppliedIssuers' | 'declared' | 'declarations'>;

/** A period in which a party had supplied an account's file. Times are milliseconds since the epoch. */
interface Supply {
  readonly name: string;
  readonly account: string;
  readonly party: string;
  readonly from: number;
  readonly until: number;
  /** Whether other files had the same issuer. */
  readonly isShared: boolean;
}

/** A period in which a party could sign the tokens of an issuer, but no longer can. */
interface FormerSigner extends Pick<Supply, 'party' | 'from' | 'until'> {
  /** `issuer` is the issuer's own origin, and `origin` is the origin that holds the party's sessions. */
  readonly issuer: string;
  readonly origin: string;
  /** Set if the party could sign only for this account. */
  readonly account?: string;
}

/** Maps token issuers to origins, and to the parties that supplied their keys now or in the past. */
export class Issuers {
  readonly #files: readonly SuppliedIssuer[];
  readonly #ended: readonly Supply[];
  readonly #former: readonly FormerSigner[];

  private constructor(
    files: readonly SuppliedIssuer[],
    ended: readonly Supply[],
    runners: readonly FormerSigner[],
  ) {
    this.#files = files;
    this.#ended = ended;
    const suppliers = ended.map((each) => ({
      ...each,
      issuer: this.originIn(each.name, each.account),
      origin: `issuer ${each.name} for ${each.account} as supplied by ${each.party}`,
    }));
    this.#former = [...suppliers, ...runners];
  }

  static async open(sources: IssuerSources): Promise<Issuers> {
    const files = await sources.suppliedIssuers();
    const people = new People(declaredFacts(sources.declared));
    const hasEnded = ({ name, account, party }: Supply) =>
      !files.some((file) => isFor(file, name, account) && suppliersOfFile(file, people).includes(party));
    const history = await sources.declarations();
    return new Issuers(files, suppliesIn(history).filter(hasEnded), formerRunners(history, people));
  }

  /**
   * Returns the origin of the tokens that an account accepts under an issuer's name. If the name means
   * different Kubernetes clusters in different accounts, the origin is `issuer NAME for ACCOUNT`, so that
   * neither the access nor the declared jurisdiction of one cluster counts for another. A cluster stays
   * separate even after its file is removed.
   */
  originIn(name: string, account: string): string {
    const files = this.#files.filter((file) => file.name === name);
    const isUnique =
      files.length === 0
        ? !this.#ended.some((each) => each.name === name && each.account === account && each.isShared)
        : files.length === 1 && files.every(({ accounts }) => accounts.includes(account));
    return isUnique ? `issuer ${name}` : `issuer ${name} for ${account}`;
  }

  /** Maps a former supplier's origin to the issuer's own origin. Returns any other origin unchanged. */
  issuerOf(origin: string): string {
    return this.#former.find((each) => each.origin === origin)?.issuer ?? origin;
  }

  /**
   * Attributes a record of issued sessions to origins. The audit log names only the issuer as their holder.
   * The result has one record for the issuer's origin, and one for each former supplier, limited to that
   * supplier's time.
   */
  withOrigins(delivery: Delivery): readonly Delivery[] {
    const name = /^issuer (.+)$/.exec(delivery.holder)?.[1];
    if (name === undefined) return [delivery];
    const account = originOf(delivery.of);
    const { first, last, sessionKeyCreated = Infinity } = delivery;
    const ofFormer = this.#former
      .filter((each) => each.issuer === this.originIn(name, account) && (each.account ?? account) === account)
      .filter(({ from, until }) => first <= until && last >= from)
      .map(({ origin, from, until }) => ({
        ...delivery,
        holder: origin,
        first: Math.max(first, from),
        last: Math.min(last, until + MAX_SESSION_MS),
        // A session key that was created after the period cannot have signed any of these sessions.
        sessionKeyCreated: Math.min(sessionKeyCreated, until),
      }));
    return [{ ...delivery, holder: this.originIn(name, account) }, ...ofFormer];
  }

  /** Returns who has supplied the keys of an origin. */
  suppliersOf(origin: string, people: People): readonly string[] {
    const supply = this.#former.find((each) => each.origin === origin);
    if (supply !== undefined) return [supply.party];
    const file = this.#files.find(({ name, accounts }) =>
      accounts.some((account) => this.originIn(name, account) === origin),
    );
    return file === undefined ? [] : suppliersOfFile(file, people);
  }

  get formerOrigins(): readonly string[] {
    return [...new Set(this.#former.map(({ origin }) => origin))];
  }

  get formerSuppliers(): readonly string[] {
    return [...new Set(this.#former.map(({ party }) => party))];
  }

  /** The parties that present or former files are said to come from. */
  get namedSuppliers(): readonly string[] {
    return [...this.#files.flatMap(({ suppliedBy }) => suppliedBy ?? []), ...this.formerSuppliers];
  }
}

const isFor = (file: SuppliedIssuer, name: string, account: string): boolean =>
  file.name === name && file.accounts.includes(account);

/** Returns who supplied a file: the declared party that the file names, or else all staff. */
function suppliersOfFile({ suppliedBy }: SuppliedIssuer, people: People): readonly string[] {
  const named = people.named.filter((party) => party === suppliedBy);
  return named.length > 0 ? named : people.of('staff');
}

/** Returns the companies that were declared to run an issuer, and no longer are. */
const formerRunners = (history: readonly DeclaredSince[], present: People): readonly FormerSigner[] =>
  history.flatMap(({ from, facts }, index) =>
    new People(declaredFacts(facts))
      .each('issuer')
      .filter(({ party, issuer }) => party !== issuerParty(issuer))
      .filter(
        ({ party, issuer }) =>
          !present.each('issuer').some((now) => now.party === party && now.issuer === issuer),
      )
      .map(({ party, issuer }) => ({
        party,
        from,
        until: history[index + 1]?.from ?? Infinity,
        issuer: issuerParty(issuer),
        origin: `${issuerParty(issuer)} as run by ${party}`,
      })),
  );

/**
 * Returns the periods in which each party supplied a file, according to the operator's declarations
 * (statements about people and machines) of that time.
 */
const suppliesIn = (history: readonly DeclaredSince[]): readonly Supply[] =>
  history.flatMap(({ from, facts, issuers = [] }, index) => {
    const until = history[index + 1]?.from ?? Infinity;
    return issuers.flatMap((file) => {
      const { name, accounts } = file;
      const isShared = issuers.some((other) => other !== file && other.name === name);
      return suppliersOfFile(file, new People(declaredFacts(facts))).flatMap((party) =>
        accounts.map((account) => ({ name, account, party, from, until, isShared })),
      );
    });
  });
