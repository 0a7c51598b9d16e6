/**
 * Decides which statements of a policy are public. Source: S3 user guide, "Blocking public access to your
 * Amazon S3 storage", section "The meaning of public". Lockholm's S3 and the report on AWS accounts both use
 * it, and the report applies it to every kind of policy.
 *
 * An Allow for everybody is public unless one of its conditions limits it to fixed callers or networks. A
 * value is fixed if it has no wildcard and no variable. So `aws:SourceVpc` equal to `vpc-1` is a limit, and
 * `vpc-*` is not. Other conditions, such as a demand for TLS, limit nothing, because anybody can meet them.
 */
import type { Condition, Statement } from './document.ts';
import { limitsToCustomers } from './open-trust.ts';
import { ipv4PrefixOf } from './operators.ts';
import { lowerCase } from './pattern.ts';

/** Whether the statement names every caller, or all but some. It ignores the conditions. */
export const namesEverybody = ({ principal }: Statement): boolean =>
  principal === undefined || principal.not || principal.values.some(({ name }) => name === '*');

/** Whether the statement grants access that is not limited to fixed callers or networks. */
export const isPublicStatement = (statement: Statement): boolean =>
  statement.effect === 'Allow' &&
  (namesEverybody(statement) || namesAnyToken(statement)) &&
  !statement.conditions.some(admitsOnlyFixed);

/**
 * Whether the statement accepts any token of an OIDC issuer. A SAML provider belongs to one account, but
 * other issuers serve everybody, unless a condition limits a claim.
 */
const namesAnyToken = (statement: Statement): boolean =>
  (statement.principal?.values ?? []).some(
    ({ kind, name }) => kind === 'Federated' && !name.includes(':saml-provider/'),
  ) && !limitsToCustomers(statement);

/**
 * The operators that require a match. They fail if the key is absent, unlike those with `IfExists` or
 * `ForAllValues`.
 */
const MATCHING = /^(?:ForAnyValue:)?(?:StringEquals(?:IgnoreCase)?|StringLike|ArnEquals|ArnLike|IpAddress)$/;
/** The operators that require a mismatch. They hold if the key is absent, unlike those with `ForAnyValue`. */
const NEGATED =
  /^(?:ForAllValues:)?(?:StringNotEquals(?:IgnoreCase)?|StringNotLike|ArnNotEquals|ArnNotLike|NotIpAddress)(?:IfExists)?$/;

/** Whether the condition fails for everybody except fixed callers or networks. */
export const admitsOnlyFixed = (condition: Condition): boolean =>
  (MATCHING.test(condition.operator) && hasFixedValues(condition)) || needsMountTarget(condition);

/**
 * Whether the condition requires access through an EFS mount target. A mount target is in the owner's VPC.
 * Source: EFS user guide, "Blocking public access".
 */
const needsMountTarget = ({ operator, key, values }: Condition): boolean =>
  operator === 'Bool' &&
  lowerCase(key) === 'elasticfilesystem:accessedviamounttarget' &&
  values.every((value) => value === 'true');

/** Whether the condition holds for everybody except fixed callers or networks. */
export const exemptsOnlyFixed = (condition: Condition): boolean =>
  NEGATED.test(condition.operator) && hasFixedValues(condition);

function hasFixedValues({ operator, key, values }: Condition): boolean {
  const name = lowerCase(key);
  // IP operators count only with `aws:SourceIp`, and that key only with IP operators. A string operator would
  // compare an address with the text of a network.
  if (operator.includes('IpAddress') !== (name === 'aws:sourceip')) return false;
  const isFixed = limitingKeys.get(name);
  return isFixed !== undefined && values.every(isFixed);
}

/**
 * Whether a value is fixed. `anonymous` is not: every unsigned request has it as its account and its user id.
 */
const isLiteral = (value: string): boolean => !/[*?]|\$\{/.test(value) && lowerCase(value) !== 'anonymous';

/** Accepts a literal, or a pattern whose fixed beginning already names one owner. */
const isLiteralOr =
  (beginning: RegExp) =>
  (value: string): boolean =>
    isLiteral(value) || (beginning.test(value) && !value.includes('${'));

const isInOrganization = isLiteralOr(/^o-[a-z0-9]+\//);

/** The shortest network prefixes that do not count as public. */
const IPV4_BITS = 8;
const IPV6_BITS = 32;

function isNarrow(network: string): boolean {
  const [address = '', bits] = network.split('/');
  if (!isLiteral(network) || (ipv4PrefixOf(network) ?? IPV4_BITS) < IPV4_BITS) return false;
  return bits === undefined || Number(bits) >= (address.includes(':') ? IPV6_BITS : IPV4_BITS);
}

/** The keys that can limit a statement, in lower case, each with the test for a fixed value. */
const limitingKeys: ReadonlyMap<string, (value: string) => boolean> = new Map([
  ['aws:principalaccount', isLiteral],
  ['aws:principalarn', isLiteral],
  ['aws:principalorgid', isLiteral],
  ['aws:principalorgpaths', isInOrganization],
  ['aws:principalservicename', isLiteral],
  ['aws:sourceaccount', isLiteral],
  ['aws:sourcearn', isLiteral],
  ['aws:sourceip', isNarrow],
  ['aws:sourceorgid', isLiteral],
  ['aws:sourceorgpaths', isInOrganization],
  ['aws:sourceowner', isLiteral],
  ['aws:sourcevpc', isLiteral],
  ['aws:sourcevpce', isLiteral],
  // The ids of a role's sessions begin with the role's id.
  ['aws:userid', isLiteralOr(/^AROA[A-Z0-9]+:/)],
  ['s3:dataaccesspointaccount', isLiteral],
  ['s3:dataaccesspointarn', isLiteralOr(/^arn:[a-z-]+:s3:[a-z0-9-]*:\d{12}:/)],
  ['s3:x-amz-server-side-encryption-aws-kms-key-id', isLiteral],
  // This is KMS's name for `aws:PrincipalAccount`.
  ['kms:calleraccount', isLiteral],
]);
