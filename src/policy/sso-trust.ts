/**
 * Detects role trust policies that are too broad for single sign-on (SSO): those that let every user of the
 * company's identity provider assume the role, instead of particular people or groups.
 */
import { StepBudget } from '@lockholm/base/scheduling/step-budget';
import {
  namesAddress,
  namesGroup,
  namesPath,
  type PatternTest,
  personClaims,
  requiresMatch,
} from './claims.ts';
import type { Statement } from './document.ts';
import { compileWildcards, lowerCase, matches } from './pattern.ts';

export interface SignInClaims {
  /** The issuer without its scheme. */
  readonly provider: string;
  /** The claim with a person's name. */
  readonly nameClaim: string;
}

const ACTION = 'sts:assumerolewithwebidentity';
/**
 * The suffixes of claims that list memberships. Providers add prefixes, as in `cognito:groups` and
 * `realm_access/roles`.
 */
const MEMBERSHIPS = ['groups', 'roles'];

/** Whether the statement allows the provider's tokens without limiting them to certain people or groups. */
export const admitsEverybody = (statement: Statement, claims: SignInClaims): boolean =>
  allowsToken(statement, claims) && peopleLimitsOf(statement, claims).length === 0;

/**
 * Whether a trust policy allows the provider's tokens, and only for certain people or groups. It does not
 * evaluate conditions or Deny statements.
 */
export const admitsPeople = (statements: readonly Statement[], claims: SignInClaims): boolean =>
  statements.some((each) => allowsToken(each, claims)) &&
  !statements.some((each) => admitsEverybody(each, claims));

const allowsToken = (statement: Statement, { provider }: SignInClaims): boolean =>
  statement.effect === 'Allow' && coversProvider(statement, lowerCase(provider)) && coversAction(statement);

/** Returns the advice for fixing a statement that admits every user. */
export const adviceOnOpenSignIn = ({ provider }: SignInClaims): string =>
  `The trust policy would allow everybody at ${provider}. Each statement that allows sts:AssumeRoleWithWebIdentity ` +
  `needs a condition such as ForAnyValue:StringEquals on ${provider}:groups, or on roles, hd, email, oid or sub.`;

const coversProvider = ({ principal }: Statement, provider: string): boolean =>
  principal !== undefined &&
  (principal.not ||
    principal.values.some(
      ({ name }) => name === '*' || lowerCase(name).endsWith(`:oidc-provider/${provider}`),
    ));

function coversAction({ action: { not, values } }: Statement): boolean {
  const budget = new StepBudget();
  return not !== values.some((value) => matches(compileWildcards(lowerCase(value)), ACTION, budget));
}

/** A condition that admits only certain people, groups or domains. */
export interface PeopleLimit {
  /** The name of the claim, in lower case. */
  readonly claim: string;
  readonly values: readonly string[];
  readonly kind: 'person' | 'group' | 'domain';
}

/** Returns the conditions of a statement that limit it to certain people or groups. */
export function peopleLimitsOf({ conditions }: Statement, claims: SignInClaims): readonly PeopleLimit[] {
  const prefix = `${lowerCase(claims.provider)}:`;
  return conditions.flatMap((condition) => {
    const key = lowerCase(condition.key);
    const claim = key.slice(prefix.length);
    const test = key.startsWith(prefix) ? findTest(claim, claims.nameClaim) : undefined;
    if (test === undefined || !requiresMatch(condition, claims.provider, test)) return [];
    return {
      claim,
      values: condition.values,
      kind: claim === 'hd' ? 'domain' : isMembership(claim) ? 'group' : 'person',
    };
  });
}

/** Whether a condition on this claim can tell people apart. */
export const isIdentifying = (claim: string, nameClaim: string): boolean =>
  findTest(lowerCase(claim), nameClaim) !== undefined;

/** Returns the test for the patterns of a claim in lower case, or undefined if it tells nobody apart. */
function findTest(claim: string, nameClaim: string): PatternTest | undefined {
  if (isMembership(claim)) return namesGroup;
  const test = personClaims.get(claim) ?? (claim === lowerCase(nameClaim) ? namesAddress : undefined);
  return test && ((pattern) => test(pattern) || namesPartOfCompany(pattern));
}

/**
 * Whether a pattern matches only a path or an internal domain, such as Keycloak's `f:FEDERATION:*` or
 * `*@corp`. These count as limits only here, because the provider is the company's own.
 */
const namesPartOfCompany: PatternTest = (pattern) => namesPath(pattern) || /^\*@[\w-]+$/.test(pattern);

const isMembership = (claim: string): boolean => MEMBERSHIPS.some((name) => claim.endsWith(name));
