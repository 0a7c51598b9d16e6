/**
 * Decides whether a condition on a claim of an OIDC token admits only certain bearers. Three decisions share
 * this matching, and each chooses its own claims: whether a role is public (open-trust.ts), whether it admits
 * every user of single sign-on (sso-trust.ts), and whether IAM accepts a policy for GitHub Actions.
 *
 * A wildcard matches separators too, and a stranger chooses the names of its own repositories and branches.
 * So a pattern names an owner only if its fixed beginning has that owner's whole name: anyone can register
 * `acme-evil` to match `repo:acme*`, or push the branch `x@123/y` to match `repo:*@123/*`. A pattern of an
 * unknown form names nobody.
 */
import { literalBeginning } from './bounds.ts';
import type { Condition } from './document.ts';
import { lowerCase } from './pattern.ts';

/** A test of one value of a condition. */
export type PatternTest = (pattern: string) => boolean;

const MATCHING = /^(?:For(?:AnyValue|AllValues):)?String(?:Equals|Like|EqualsIgnoreCase)$/;

/**
 * Whether a condition holds for a token of `issuer` only if the claim matches a pattern that passes the test.
 * ForAllValues holds if the claim is absent. So it counts only for the issuer's own `sub`, which every token
 * has. If the tokens may come from several issuers, `issuer` MUST be undefined.
 */
export function requiresMatch(
  { operator, key, values }: Condition,
  issuer: string | undefined,
  test: PatternTest,
): boolean {
  const isAlwaysPresent = issuer !== undefined && lowerCase(key) === `${lowerCase(issuer)}:sub`;
  return (
    MATCHING.test(operator) &&
    (isAlwaysPresent || !operator.startsWith('ForAllValues:')) &&
    values.every(test)
  );
}

/** Whether a pattern has no wildcard and no variable. */
export const isLiteral: PatternTest = (pattern) => literalBeginning(pattern) === pattern;

/** Whether a pattern is a literal, or is below one owner or parent group, as `acme/*` is. */
export const namesPath: PatternTest = (pattern) =>
  isLiteral(pattern) || /^[\w.@-]+[/:]/.test(pattern.replace(/^\w+:/, ''));

/** The best-known domains in which anyone can get an address. No such list can be complete. */
const PUBLIC_DOMAINS = [
  /^(?:gmail|googlemail|outlook|hotmail|live|yahoo|ymail|aol|icloud|gmx|protonmail)\.(?:com?\.)?[a-z]+$/,
  /^(?:proton\.me|mail\.com|web\.de|qq\.com|users\.noreply\.github\.com|privaterelay\.appleid\.com)$/,
  // Every project of Google Cloud can have a service account in these domains.
  /^(?:(?:appspot|cloudbuild|cloudservices|developer)\.|gcp-sa-[\w-]+\.iam\.)gserviceaccount\.com$/,
];

/** Whether a pattern is a literal, or matches only addresses in one organization's domain. */
export const namesAddress: PatternTest = (pattern) => {
  const domain = /^[\w.+*?-]*@([\w.-]+\.(?:[a-z]+|xn--[\w-]+))$/.exec(lowerCase(pattern))?.[1];
  return isLiteral(pattern) || (domain !== undefined && !PUBLIC_DOMAINS.some((each) => each.test(domain)));
};

/** Whether a pattern matches only certain groups. Google Workspace names its groups by addresses. */
export const namesGroup: PatternTest = (pattern) => namesPath(pattern) || namesAddress(pattern);

/**
 * Whether a pattern for the subject of GitHub Actions names an owner. Source: GitHub's "OpenID Connect
 * reference". The default is `repo:OWNER@ID/NAME@ID:...`, or `repo:OWNER/NAME:...` for older repositories,
 * and no name contains `@`. Any repository can instead compose its subject of other pairs of a claim and its
 * value. So even a literal such as `environment:production` need not name an owner.
 */
export const namesGitHubOwner: PatternTest = (pattern) =>
  /^(?:\w+:[^:]*:)*?(?:repo(?:sitory)?:[\w.-]+[/@]|(?:repository_(?:id|owner|owner_id)|enterprise_id):[\w.-]+[:@])/.test(
    isLiteral(pattern) ? `${pattern}:` : literalBeginning(pattern),
  );

/** The beginnings of other issuers' subjects, up to the end of the owner's name. */
const OWNER_PREFIXES = [
  // GitLab, "OpenID Connect (OIDC) Authentication Using ID Tokens"
  /^(?:job_|source_)?project_(?:path:[\w.-]+\/|id:\d+:)/,
  // Bitbucket, "Deploy on AWS using Bitbucket Pipelines OpenID Connect": `{REPOSITORY_UUID}:...`
  /^\{[\w-]+\}/,
  // HCP Terraform and Buildkite, Vercel, and Spacelift
  /^(?:organization|owner|space):[\w.-]+:/,
  // Pulumi Deployments and Pulumi ESC
  /^pulumi:(?:deploy|environments):org:[\w.-]+:/,
  // CircleCI
  /^org\/[\w-]+\/project\//,
  // Kubernetes, where the owner is a namespace
  /^system:serviceaccount:[\w.-]+:/,
];

/** Whether a pattern is a literal, or names an owner in the form of a known issuer's subjects. */
export const namesWorkload: PatternTest = (pattern) =>
  isLiteral(pattern) || namesGitHubOwner(pattern) || OWNER_PREFIXES.some((prefix) => prefix.test(pattern));

/**
 * The claims that identify a person or a domain. `hd` is the domain of a Google Workspace. `oid` is a user's
 * immutable ID in Entra ID (Microsoft's "ID token claims reference"). Other claims may be the same for every
 * user, as `tid` is, or be chosen by the client, as `aud` and `nonce` are.
 */
export const personClaims: ReadonlyMap<string, PatternTest> = new Map([
  ['sub', (pattern) => namesWorkload(pattern) || namesAddress(pattern)],
  ['email', namesAddress],
  ['hd', isLiteral],
  ['oid', isLiteral],
]);
