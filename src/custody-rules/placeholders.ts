/**
 * The names that the custody report generates for parties (people, companies and roles) that the operator has
 * not declared.
 */

import { parseAccountId } from '@lockholm/base/ids';
import { NETWORK, OPERATORS_ROOT } from './defaults.ts';
import { type Fact, factsOfKind, type PartyKind } from './facts.ts';
import { ANYBODY, HIDDEN_ACCOUNT, issuerOfParty } from './names.ts';

/**
 * The prefix for the assumed hosting provider of a machine that once had HSMs. The machine's name follows it.
 */
export const FORMER_HOST_PREFIX = 'the hosting company of ';
/**
 * The suffix for a hosting provider that a tenant declares. It keeps the tenant from changing the
 * jurisdiction of the operator's party of the same name.
 */
export const TENANTS_HOST_SUFFIX = ' (your HSM machine’s host)';
/**
 * The suffix for an authority that served a legal order. It keeps the authority apart from a declared party
 * of the same name.
 */
export const ORDER_SUFFIX = ' (by legal order)';

/**
 * Whether the name is a generated one. A jurisdiction can be declared for such a party without declaring the
 * party first.
 */
export const isPlaceholder = (name: string): boolean =>
  [NETWORK, OPERATORS_ROOT].includes(name) ||
  issuerOfParty(name) !== undefined ||
  (name.startsWith('account ') && parseAccountId(name.slice('account '.length)) !== undefined) ||
  name.startsWith(FORMER_HOST_PREFIX) ||
  [TENANTS_HOST_SUFFIX, ORDER_SUFFIX].some((suffix) => name.endsWith(suffix));

/**
 * Whether a party can have a jurisdiction. A name that stands for an open set of callers, such as `anybody`,
 * has no jurisdiction of its own, and is subject to every jurisdiction.
 */
export const canHaveJurisdiction = (party: string): boolean =>
  ![ANYBODY, 'any account', HIDDEN_ACCOUNT].includes(party) && !party.startsWith(UNNAMED);

/**
 * Returns the OIDC issuers that no company is declared to run. If `among` is given, only those parties are
 * considered.
 */
export const undeclaredIssuers = (facts: readonly Fact[], among?: readonly string[]): readonly string[] =>
  factsOfKind(facts, 'party').flatMap(({ party, kind }) =>
    kind === 'other-account' && (among?.includes(party) ?? true) ? (issuerOfParty(party) ?? []) : [],
  );

/** The roles that every server has. Their placeholders belong to the operator. */
export const SERVER_ROLES: readonly PartyKind[] = [
  'staff',
  'service-account',
  'root',
  'seal-holder',
  'build',
];

/**
 * The prefix of a placeholder in a tenant's report. It stands for the parties that the tenant may not see.
 */
export const UNNAMED = 'an unnamed ';
