/**
 * Detects role trust policies that let anyone with a token from a shared issuer, such as GitHub Actions,
 * assume the role. A safe policy has a condition on a claim that identifies one customer of the issuer.
 */
import {
  isLiteral,
  namesGitHubOwner,
  namesGroup,
  namesPath,
  namesWorkload,
  type PatternTest,
  personClaims,
  requiresMatch,
} from './claims.ts';
import { parsePolicy, type Statement } from './document.ts';
import { lowerCase } from './pattern.ts';

/** The groups and roles that Okta, Keycloak and Kubernetes give to every user. */
const EVERY_USER = /^(?:everyone$|offline_access$|uma_authorization$|default-roles-|system:authenticated$)/i;
const namesMembers: PatternTest = (pattern) => namesGroup(pattern) && !EVERY_USER.test(pattern);

/**
 * The claims that identify a customer, whatever the issuer's host. These claims do not:
 *
 * - `aud`, because a client can request any audience.
 * - GitHub's `job_workflow_ref`, because any repository can call a public reusable workflow.
 * - Other claims that end in `groups` or `roles`, because users may be able to edit them, as in Cognito.
 */
const CUSTOMER_CLAIMS: ReadonlyMap<string, PatternTest> = new Map([
  ...personClaims,
  ['groups', namesMembers],
  ['roles', namesMembers],
  ['cognito:groups', namesMembers],
  ['cognito:roles', namesMembers],
  ['realm_access/roles', namesMembers],
  ['repository', namesPath],
  ['repository_id', isLiteral],
  ['repository_owner', isLiteral],
  ['repository_owner_id', isLiteral],
  ['project_path', namesPath],
  ['namespace_id', isLiteral],
]);

/** The claims that mean something else at a certain issuer, or identify a customer only there. */
const ISSUER_CLAIMS: readonly { issuer: RegExp; claims: Readonly<Record<string, PatternTest>> }[] = [
  {
    // GitHub Actions on github.com, with data residency, and on GitHub Enterprise Server.
    issuer: /^token\.actions\.|\/_services\/token$/,
    claims: { sub: namesGitHubOwner, enterprise_id: isLiteral },
  },
  // A subject ends with the name of a branch, which can look like an address.
  { issuer: /^gitlab\./, claims: { sub: namesWorkload, project_id: isLiteral, namespace_path: namesPath } },
  {
    issuer: /^agent\.buildkite\.com$/,
    claims: { sub: namesWorkload, organization_id: isLiteral, organization_slug: isLiteral },
  },
  // Entra ID does not guarantee that an address is correct (Microsoft's "ID token claims reference").
  {
    issuer: /^(?:login\.(?:partner\.)?microsoftonline\.|sts\.windows\.net\/)/,
    claims: { email: () => false },
  },
];

/** Matches a condition key of a token: the issuer's host, port and path, and then the claim. */
const CLAIM_KEY = /^((?:\[[^\]]*\]|[^:/]+)(?::\d+)?(?:\/[^:]*)?):(.+)$/;

/** Returns the test for the patterns of a condition key, or undefined if the key identifies no customer. */
function findTest(key: string): PatternTest | undefined {
  const [, issuer = '', claim = ''] = CLAIM_KEY.exec(lowerCase(key)) ?? [];
  const own = ISSUER_CLAIMS.find((each) => each.issuer.test(issuer))?.claims;
  return own && Object.hasOwn(own, claim) ? own[claim] : CUSTOMER_CLAIMS.get(claim);
}

/** Returns the issuer if the statement's only principal is an OIDC provider. */
function findSoleIssuer({ principal }: Statement): string | undefined {
  const [first, ...others] = principal?.values ?? [];
  if (principal?.not || first?.kind !== 'Federated' || others.length > 0) return undefined;
  return /^arn:[^/]*:oidc-provider\/(.+)$/.exec(first.name)?.[1];
}

/**
 * Whether a statement admits only the tokens of certain customers. For example, a condition with
 * `*@example.com` does, but `repo:*` admits all customers.
 */
export function limitsToCustomers(statement: Statement): boolean {
  const issuer = findSoleIssuer(statement);
  return statement.conditions.some((condition) => {
    const test = findTest(condition.key);
    return test !== undefined && requiresMatch(condition, issuer, test);
  });
}

/**
 * Whether a statement's actions only set session tags or a source identity. They let nobody assume a role, so
 * trust policies often allow them without conditions.
 */
export const setsOnlyAttributes = ({ not, values }: Statement['action']): boolean =>
  !not && values.every((name) => /^sts:(?:TagSession|SetSourceIdentity)$/i.test(name));

/**
 * Whether some Allow statement accepts a token without a condition on any claim that identifies its bearer.
 * Throws PolicyError if the policy is invalid.
 */
export const isOpenTrust = (policy: string): boolean =>
  parsePolicy(policy, 'trust').statements.some((statement) => {
    const { effect, action, principal } = statement;
    return (
      effect === 'Allow' &&
      !setsOnlyAttributes(action) &&
      (principal?.not || principal?.values.some(({ kind, name }) => kind === 'Federated' || name === '*')) &&
      !limitsToCustomers(statement)
    );
  });
