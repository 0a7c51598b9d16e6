/**
 * Decides whether a set of policies allows one request, by AWS's rules of evaluation.
 *
 * Source: IAM user guide, "Policy evaluation logic" and "Cross-account policy evaluation logic"; KMS
 * developer guide, "Determining access to AWS KMS keys".
 */
import type { AccountId } from '@lockholm/base/ids';
import {
  type AccessRequest,
  type CompiledPolicy,
  type CompiledStatement,
  matchStatement,
} from './compile.ts';
import type { PrincipalMatch } from './principal.ts';

/** The policies that apply to a request. An undefined kind does not apply; an empty list allows nothing. */
export interface Policies {
  readonly identity?: readonly CompiledPolicy[] | undefined;
  readonly resource?: CompiledPolicy | undefined;
  readonly boundary?: readonly CompiledPolicy[] | undefined;
  readonly session?: readonly CompiledPolicy[] | undefined;
  /** Service control policies of the caller's account, by level of the organization: root, units, account. */
  readonly scp?: readonly (readonly CompiledPolicy[])[] | undefined;
  /** Resource control policies of the resource's account, by level. */
  readonly rcp?: readonly (readonly CompiledPolicy[])[] | undefined;
  /** Set if a grant on the KMS key allows the request: how closely its grantee matches the caller. */
  readonly grant?: PrincipalMatch | undefined;
}

/** The properties of the resource that affect the evaluation. */
export interface PolicySubject {
  readonly resourceAccount: AccountId | undefined;
  /**
   * Whether identity-based policies count only if the resource policy delegates to them. This is true for KMS
   * keys and for assuming roles.
   */
  readonly policyIsRequired: boolean;
}

/** `identity` and `resource` policies can grant access. The other kinds can only restrict it. */
export type PolicyKind = 'identity' | 'resource' | 'boundary' | 'session' | 'scp' | 'rcp';

/** A statement or grant that allowed a request. */
export interface Allowance {
  readonly kind: PolicyKind;
  /** Absent for a grant, which counts as a policy of the resource. */
  readonly statement?: CompiledStatement | undefined;
}

export type Decision =
  | { readonly outcome: 'explicitDeny' }
  /** `by` is empty if an account's root is allowed without any policy. */
  | { readonly outcome: 'allowed'; readonly by: readonly Allowance[] }
  /** `missing` lists the kinds of policy that lacked an Allow. */
  | { readonly outcome: 'implicitDeny'; readonly missing: readonly PolicyKind[] };

const EXPLICIT_DENY: Decision = { outcome: 'explicitDeny' };
const implicitDeny = (...kinds: PolicyKind[]): Decision => ({ outcome: 'implicitDeny', missing: kinds });
const allowedBy = (...by: Allowance[]): Decision => ({ outcome: 'allowed', by });

/**
 * Evaluates a request. An explicit Deny in any policy wins, and every level of control policies must allow
 * the request.
 *
 * Within one account, a resource policy that names the caller itself is then sufficient. Otherwise the caller
 * needs an Allow in an identity-based policy, unless it is a root user or a same-account resource policy
 * names the role or user behind its session. Its boundary and session policies must allow the request too.
 *
 * Across accounts, and with `policyIsRequired`, the resource policy or a grant must also allow the request.
 * @throws BudgetExceeded if the evaluation exceeds the request's step budget.
 */
export function decide(request: AccessRequest, subject: PolicySubject, policies: Policies): Decision {
  if (isDenied(request, policies)) return EXPLICIT_DENY;
  if (!everyLevelAllows(policies.rcp, request)) return implicitDeny('rcp');
  const { account } = request.principal;
  const resourceAllowance = findResourceAllowance(request, policies);
  // Services and anonymous callers have no account, and so no policies of their own.
  if (account === undefined)
    return resourceAllowance?.match === 'caller' ? allowedBy(resourceAllowance) : implicitDeny('resource');
  if (!everyLevelAllows(policies.scp, request)) return implicitDeny('scp');
  const isSameAccount = account === subject.resourceAccount;
  if (isSameAccount && resourceAllowance?.match === 'caller') return allowedBy(resourceAllowance);
  const needsResourceAllowance =
    !isSameAccount || (subject.policyIsRequired && policies.resource !== undefined);
  if (needsResourceAllowance && resourceAllowance === undefined) return implicitDeny('resource');
  return decideByCallerPolicies(request, policies, resourceAllowance, isSameAccount);
}

/** Completes `decide` with the caller's identity-based policies, boundary and session policies. */
function decideByCallerPolicies(
  request: AccessRequest,
  { identity, boundary, session }: Policies,
  resourceAllowance: ResourceAllowance | undefined,
  isSameAccount: boolean,
): Decision {
  const isGrantedToSource = isSameAccount && resourceAllowance?.match === 'source';
  const needsIdentityPolicy = !isGrantedToSource && !request.principal.isRoot;
  const statement = needsIdentityPolicy ? findAllowStatement(identity, request) : undefined;
  if (needsIdentityPolicy && statement === undefined) return implicitDeny('identity');
  if (!isWithinLimit(boundary, request)) return implicitDeny('boundary');
  if (!isWithinLimit(session, request)) return implicitDeny('session');
  const by: Allowance[] = statement === undefined ? [] : [{ kind: 'identity', statement }];
  if (resourceAllowance !== undefined) by.push(resourceAllowance);
  return { outcome: 'allowed', by };
}

/** Whether policies that can only restrict access either do not apply or allow the request. */
function isWithinLimit(limit: readonly CompiledPolicy[] | undefined, request: AccessRequest): boolean {
  return limit === undefined || findAllowStatement(limit, request) !== undefined;
}

function isDenied(request: AccessRequest, policies: Policies): boolean {
  const { identity, resource, boundary, session, scp, rcp } = policies;
  const hasBoundary = boundary !== undefined;
  const denies = (policy: CompiledPolicy): boolean => {
    for (const statement of policy.deny) if (matchStatement(statement, request, hasBoundary)) return true;
    return false;
  };
  return (
    (resource !== undefined && denies(resource)) ||
    (identity?.some(denies) ?? false) ||
    (boundary?.some(denies) ?? false) ||
    (session?.some(denies) ?? false) ||
    (scp?.some((level) => level.some(denies)) ?? false) ||
    (rcp?.some((level) => level.some(denies)) ?? false)
  );
}

/** Returns the first statement that allows the request. */
function findAllowStatement(
  policies: readonly CompiledPolicy[] | undefined,
  request: AccessRequest,
): CompiledStatement | undefined {
  for (const policy of policies ?? [])
    for (const statement of policy.allow) if (matchStatement(statement, request, false)) return statement;
  return undefined;
}

function everyLevelAllows(
  levels: readonly (readonly CompiledPolicy[])[] | undefined,
  request: AccessRequest,
): boolean {
  return levels?.every((level) => findAllowStatement(level, request) !== undefined) ?? true;
}

interface ResourceAllowance extends Allowance {
  readonly match: PrincipalMatch;
}

/** Returns the allowing resource policy statement or grant that matches the caller most closely. */
function findResourceAllowance(
  request: AccessRequest,
  { resource, grant }: Policies,
): ResourceAllowance | undefined {
  let found: ResourceAllowance | undefined = grant && { kind: 'resource', match: grant };
  for (const statement of resource?.allow ?? []) {
    const match = matchStatement(statement, request, false);
    if (match === undefined || !isCloser(match, found?.match)) continue;
    found = { kind: 'resource', statement, match };
    if (match === 'caller') break;
  }
  return found;
}

const RANKS: Readonly<Record<PrincipalMatch, number>> = { account: 1, source: 2, caller: 3 };
const isCloser = (a: PrincipalMatch, b: PrincipalMatch | undefined): boolean =>
  b === undefined || RANKS[a] > RANKS[b];
