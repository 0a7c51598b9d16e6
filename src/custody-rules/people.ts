/**
 * An index of the operator's declarations about parties: the people, companies and roles that could have
 * access. A role without a declared party is represented by a placeholder that is named after the role.
 */

import { partiesIn } from './defaults.ts';
import {
  type Fact,
  type FactName,
  type FactOf,
  factsOfKind,
  OPERATOR,
  type PartyKind,
  partyKinds,
  TENANT,
} from './facts.ts';
import { accountAliases, builtInParties } from './names.ts';
import { SERVER_ROLES, UNNAMED } from './placeholders.ts';

/** Looks up parties in the declared facts. */
export class People {
  readonly #declared: readonly Fact[];
  readonly #accountNames: readonly string[];
  #named: readonly string[] | undefined;

  /** `accountNames` has all names of all accounts. */
  constructor(declared: readonly Fact[], accountNames: readonly string[] = []) {
    this.#declared = declared;
    this.#accountNames = accountNames;
  }

  with(facts: readonly Fact[]): People {
    return new People([...this.#declared, ...facts], this.#accountNames);
  }

  each<Name extends FactName>(name: Name): readonly FactOf<Name>[] {
    return factsOfKind(this.#declared, name);
  }

  /** Every party that a declaration describes, or gives any access to, other than a placeholder. */
  get named(): readonly string[] {
    const isPlaceholder = (name: string) => partyKinds.some((kind) => kind === name) && !this.owner(name);
    this.#named ??= partiesIn(
      this.#declared.filter(({ fact }) => fact !== 'jurisdiction' && fact !== 'confined'),
    ).filter((name) => !isPlaceholder(name));
    return this.#named;
  }

  /** Returns the declared parties of a kind or, if there are none, a placeholder named after the kind. */
  of(kind: PartyKind): readonly string[] {
    const known = this.each('party').filter((party) => party.kind === kind);
    return known.length === 0 ? [kind] : known.map(({ party }) => party);
  }

  /**
   * The parties who can act as the server's user. That includes staff, because only that user can open the
   * operator's socket. Staff who are declared as `confined` to the `lockholm` command are the exception.
   */
  get serversUser(): readonly string[] {
    return [...this.of('service-account'), ...this.#unconfinedStaff];
  }

  /** The parties that are known to work for the operator, including the placeholders of its roles. */
  get operators(): readonly string[] {
    const declared = this.each('party').filter(
      ({ party, owner }) => owner === OPERATOR && !this.isUnnamed(party),
    );
    return [...declared.map(({ party }) => party), ...SERVER_ROLES.filter((kind) => !this.isDeclared(kind))];
  }

  /**
   * Whether a party works for the operator. A role's placeholder counts even after the role is declared by
   * name, because it stands for the people who had the role before.
   */
  worksForOperator = (party: string): boolean =>
    this.operators.includes(party) || (SERVER_ROLES.some((role) => role === party) && !this.owner(party));

  /**
   * Whether a person or company was declared by name, with a jurisdiction of its own. An employee needs none,
   * so the party may be a contractor, a bank or a notary, even if it is in its employer's country.
   */
  isSeparate = (party: string): boolean =>
    !builtInParties.includes(party) && this.each('jurisdiction').some((fact) => fact.party === party);

  isUnnamed = (party: string): boolean => party.startsWith(UNNAMED);

  get #unconfinedStaff(): readonly string[] {
    const confined = new Set(this.each('confined').map(({ party }) => party));
    return this.of('staff').filter((party) => !confined.has(party));
  }

  /**
   * Like `serversUser`, but without the service account if a declaration already names who can log in as
   * `user`.
   */
  usersOf(user: string): readonly string[] {
    const declared = this.each('account').some((account) => account.user === user);
    return declared ? this.#unconfinedStaff : this.serversUser;
  }

  isDeclared = (kind: PartyKind): boolean => this.each('party').some((party) => party.kind === kind);

  owner = (party: string): string | undefined =>
    this.each('party').find((known) => known.party === party)?.owner;

  /**
   * Returns the party that owns an account. That is the tenant declared under the account's id or name.
   * Failing that, it is the only declared tenant, unless that tenant is named after another account.
   * Otherwise it is a placeholder.
   */
  tenantOf(account: string, accountName: string): string {
    const tenants = this.each('party').filter(({ kind, owner }) => kind === 'tenant' && owner === TENANT);
    const named = tenants.find(({ party }) => accountAliases(account, accountName).includes(party));
    const only = tenants.length === 1 ? tenants[0]?.party : undefined;
    return named?.party ?? (only === undefined || this.#accountNames.includes(only) ? 'tenant' : only);
  }
}
