/** Finds the access that a policy gives to AWS services, identity providers and canonical users. */
import type { Condition, Principals, Statement } from '@lockholm/policy/document';
import { isPublicStatement } from '@lockholm/policy/public';
import { BY_POLICY, type Opening, otherAccounts, toEverybody, toParty } from './openings.ts';
import type { Party, Permit } from './policy-rules.ts';
import { CLOUDFRONT, NAMES_ACCOUNT } from './policy-statements.ts';
import type { Scope } from './scope.ts';

/**
 * Matches the OIDC issuer of an EKS cluster. Such an issuer serves one cluster, so even a policy that accepts
 * all its tokens is not public. The pattern is strict, because anybody can have a host such as
 * `oidc.eks.example.com`.
 */
const CLUSTER_ISSUER =
  /^oidc[.-]eks\.[a-z]+(?:-[a-z]+){1,3}-\d\.(?:amazonaws\.(?:com|com\.cn|eu)|api\.aws)\/id\/\w+$/;

/** Returns the openings for callers that come through an AWS service or an identity provider. */
export const delegatedOpenings = (scope: Scope, statement: Statement, permit: Permit): readonly Opening[] =>
  (statement.principal?.values ?? []).flatMap((principal) =>
    openingsThrough(scope, statement, principal).map(({ sourceAccount, ...opening }) =>
      permit({ hasName: (name) => name === principal.name, ...(sourceAccount && { sourceAccount }) })(
        opening,
      ),
    ),
  );

function openingsThrough(
  scope: Scope,
  statement: Statement,
  { kind, name }: Principals['values'][number],
): readonly (Opening & Pick<Party, 'sourceAccount'>)[] {
  const { conditions } = statement;
  if (kind === 'CanonicalUser')
    return [toParty(`the canonical user ${name}`, BY_POLICY, 'unless it is yours')];
  if (kind === 'Service') {
    const sources = conditions.filter(({ key }) => NAMES_ACCOUNT.test(key)).flatMap(({ values }) => values);
    const viewers =
      name === CLOUDFRONT
        ? [toParty('the viewers of CloudFront', BY_POLICY, 'depending on the distribution')]
        : [];
    const accounts = otherAccounts(scope, sources).map((sourceAccount) => ({
      ...toParty(`account ${sourceAccount}`, BY_POLICY, `through ${name}`),
      sourceAccount,
    }));
    return [...accounts, ...viewers].map((opening) => ({
      ...opening,
      isThroughService: true,
    }));
  }
  if (kind !== 'Federated' || name.includes(':saml-provider/')) return [];
  const issuer = name.replace(/^.*?:oidc-provider\//, '');
  if (CLUSTER_ISSUER.test(issuer)) {
    const pods = toParty(`the pods of the EKS cluster ${issuer}`, BY_POLICY, 'unless it is yours');
    return [{ ...pods, clusterIssuer: issuer }];
  }
  if (isPublicStatement(statement) && !needsSignInToPool(conditions))
    return [toEverybody(BY_POLICY, `with any token of ${issuer}`)];
  return [toParty(`certain users of ${issuer}`, BY_POLICY, 'unless they are yours')];
}

/**
 * Whether the conditions require a signed-in user of one Cognito identity pool. The audience selects the
 * pool, and `authenticated` excludes its guests.
 */
function needsSignInToPool(conditions: readonly Condition[]): boolean {
  const requires = (claim: string, form: RegExp) =>
    conditions.some(
      ({ operator, key, values }) =>
        /^(?:ForAnyValue:)?String(?:Equals|Like)$/.test(operator) &&
        key === `cognito-identity.amazonaws.com:${claim}` &&
        values.every((value) => form.test(value)),
    );
  return requires('aud', /^[\w:-]+$/) && requires('amr', /^authenticated$/);
}
