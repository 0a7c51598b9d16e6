/** Recognises trust statements that admit everybody who can sign in at the company's identity provider. */
import { StepBudget } from '../base/scheduling/step-budget.ts';
import type { Statement } from './document.ts';
import { limitsValues } from './open-trust.ts';
import { compileWildcards, lowerCase, matches } from './pattern.ts';

export interface SignInClaims {
  /** The issuer without its scheme. */
  readonly provider: string;
  /** The claim with a person's name. */
  readonly nameClaim: string;
}

const ACTION = 'sts:assumerolewithwebidentity';
/** Other claims may be the same for everybody, or be chosen by the client, as `nonce` is. */
const IDENTIFYING = ['sub', 'email', 'hd'];
/** Providers put prefixes before these, as in `cognito:groups` and `realm_access/roles`. */
const MEMBERSHIPS = ['groups', 'roles'];

/** Whether the statement allows a token of the provider, and names neither people nor their groups. */
export const admitsEverybody = (statement: Statement, claims: SignInClaims): boolean =>
  allowsToken(statement, claims) && peopleLimitsOf(statement, claims).length === 0;

/** Whether a trust policy gives some people a session. It does not evaluate conditions, or a Deny. */
export const admitsPeople = (statements: readonly Statement[], claims: SignInClaims): boolean =>
  statements.some((each) => allowsToken(each, claims)) &&
  !statements.some((each) => admitsEverybody(each, claims));

const allowsToken = (statement: Statement, { provider }: SignInClaims): boolean =>
  statement.effect === 'Allow' && coversProvider(statement, lowerCase(provider)) && coversAction(statement);

/** Returns the sentence that says how to mend such a statement. */
export const adviceOnOpenSignIn = ({ provider }: SignInClaims): string =>
  `The trust policy would allow everybody at ${provider}. Each statement that allows sts:AssumeRoleWithWebIdentity ` +
  `needs a condition such as ForAnyValue:StringEquals on ${provider}:groups, or on roles, hd, email or sub.`;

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

/** A condition that admits only certain people, or certain groups. */
export interface PeopleLimit {
  /** The name of the claim, in lower case. */
  readonly claim: string;
  readonly values: readonly string[];
  /** A domain counts as a group. */
  readonly isGroup: boolean;
}

export function peopleLimitsOf({ conditions }: Statement, claims: SignInClaims): readonly PeopleLimit[] {
  const prefix = `${lowerCase(claims.provider)}:`;
  return conditions.flatMap((condition) => {
    const key = lowerCase(condition.key);
    const claim = key.slice(prefix.length);
    if (!key.startsWith(prefix) || !isIdentifying(claim, claims.nameClaim) || !limitsValues(condition))
      return [];
    const isGroup = claim === 'hd' || MEMBERSHIPS.some((name) => claim.endsWith(name));
    return { claim, values: condition.values, isGroup };
  });
}

/** Whether a condition on this claim can tell people apart. */
export const isIdentifying = (claim: string, nameClaim: string): boolean =>
  [...IDENTIFYING, lowerCase(nameClaim)].includes(lowerCase(claim)) ||
  MEMBERSHIPS.some((name) => lowerCase(claim).endsWith(name));
