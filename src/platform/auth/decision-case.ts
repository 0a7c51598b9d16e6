/**
 * Implements `lockholm policy decide`, which evaluates policies offline. The input (a "case") is a JSON
 * document with a request and its policies, and the output is the decision. The input's JSON schema is
 * published as schemas/policy-decision-case.json.
 */

import { type AccountId, accountInArn, parseAccountId } from '@lockholm/base/ids';
import { StepBudget } from '@lockholm/base/scheduling/step-budget';
import { parseAs, SchemaError } from '@lockholm/base/text/schema';
import { anonymousCaller, callerByArn, outsideCaller, type PolicyCaller } from '@lockholm/policy/caller';
import { type AccessRequest, type CompiledPolicy, compilePolicy } from '@lockholm/policy/compile';
import { type Decision, decide, type Policies, type PolicyKind } from '@lockholm/policy/decide';
import { type Attachment, PolicyError, readPolicy } from '@lockholm/policy/document';
import { type DecidingStatement, decidingStatements } from '@lockholm/policy/explain';
import { findFixedRule } from '@lockholm/policy/fixed-rules';
import { type Context, lowerCase } from '@lockholm/policy/pattern';
import Type, { type Static } from 'typebox';

/** The schema option that rejects unknown members. */
const members = { additionalProperties: false };
const scalar = Type.Union([Type.String(), Type.Number(), Type.Boolean()]);
const policy = Type.Object({}, { description: 'A policy document. Without statements it allows nothing.' });
const policyList = Type.Array(policy);
const levels = Type.Array(policyList, {
  description: 'One list of policies for each level of the organization. Each level must allow the request.',
});

export const decisionCaseSchema = Type.Object(
  {
    request: Type.Object(
      {
        principal: Type.Union(
          [
            Type.String({ description: 'The ARN of a user, role session or account root, or "anonymous".' }),
            Type.Object({ service: Type.String() }, members),
            Type.Object({ federated: Type.String() }, members),
          ],
          { description: 'Who asks.' },
        ),
        action: Type.String({ pattern: '^[a-zA-Z0-9-]+:[a-zA-Z0-9]+$' }),
        resource: Type.String({ description: 'An ARN, or * for actions without a resource.' }),
        resourceAccount: Type.Optional(
          Type.String({
            pattern: '^[0-9]{12}$',
            description:
              'The account that owns the resource. Default: the one in its ARN, else the caller’s.',
          }),
        ),
        context: Type.Optional(
          Type.Record(Type.String(), Type.Union([scalar, Type.Array(scalar)]), {
            description: 'Condition keys and their values.',
          }),
        ),
      },
      members,
    ),
    policies: Type.Object(
      {
        identity: Type.Optional(policyList),
        resource: Type.Optional(policy),
        boundary: Type.Optional(policyList),
        session: Type.Optional(policyList),
        scp: Type.Optional(levels),
        rcp: Type.Optional(levels),
      },
      { ...members, description: 'A member that is left out does not apply.' },
    ),
    expect: Type.Optional(
      Type.Enum(['allowed', 'explicitDeny', 'implicitDeny'], {
        description: 'The decision that a test expects. The command fails if the decision differs.',
      }),
    ),
  },
  {
    ...members,
    $schema: 'https://json-schema.org/draft/2020-12/schema',
    title: 'Case for a policy decision',
  },
);

export interface DecisionResult {
  readonly decision: Decision['outcome'];
  /** The statements that allowed or denied the request. */
  readonly because: readonly Omit<DecidingStatement, 'kind'>[];
  /** For an implicit deny: the kinds of policy that would have had to allow the request. */
  readonly missing?: readonly PolicyKind[];
  /** Set if a rule of the service overrode the policies: the text of that rule. */
  readonly rule?: string;
  readonly expected?: Decision['outcome'];
}

/**
 * Evaluates a case. Throws SchemaError if it does not match the schema, PolicyError if a policy is malformed.
 */
export function decideCase(document: unknown): DecisionResult {
  const { request: asked, policies: written, expect } = parseAs(decisionCaseSchema, document);
  if (asked.resource !== '*' && !asked.resource.startsWith('arn:'))
    throw new SchemaError(`request.resource must be an ARN or *, not ${asked.resource}`);
  const caller = callerOf(asked.principal);
  // AWS managed policies are authorized as resources of the caller's account.
  const owner = accountInArn(asked.resource).replace(/^aws$/, '');
  const resourceAccount = parseAccountId(
    asked.resourceAccount ?? (owner || (caller.principal.account ?? '')),
  );
  const request: AccessRequest = {
    principal: caller.principal,
    action: lowerCase(asked.action),
    resource: asked.resource,
    context: contextOf(asked, caller, resourceAccount),
    budget: new StepBudget(),
  };
  const attachment = attachmentOf(request);
  const policies = withoutExemptions(compileAll(written, attachment), request, caller);
  const decision = decide(
    request,
    { resourceAccount, policyIsRequired: attachment !== 'resource' },
    policies,
  );
  const expected = expect !== undefined && { expected: expect };
  const rule = findFixedRule(request, typeof asked.principal === 'string' ? asked.principal : '');
  if (rule !== undefined && (rule.isAllowed || decision.outcome !== 'explicitDeny'))
    return {
      decision: rule.isAllowed ? 'allowed' : 'implicitDeny',
      because: [],
      rule: rule.reason,
      ...expected,
    };
  return {
    decision: decision.outcome,
    because: decidingStatements(decision, request, policies).map(({ policy, statement }) => ({
      policy,
      statement,
    })),
    ...(decision.outcome === 'implicitDeny' && { missing: decision.missing }),
    ...expected,
  };
}

/** Infers whether the resource policy is a key policy, a trust policy or an ordinary resource policy. */
function attachmentOf({ action, resource }: AccessRequest): Attachment {
  if (action.startsWith('kms:')) return 'key';
  return action.startsWith('sts:') && /^arn:[^:]*:iam::[^:]*:role\//.test(resource) ? 'trust' : 'resource';
}

/**
 * Service-linked roles are recognised by their reserved path, because any role can imitate their names. A
 * session ARN omits the path, so a session is exempt only if the request context has an `aws:PrincipalArn`
 * that includes it.
 */
const SERVICE_LINKED_ROLE = /:role\/aws-service-role\//;

/**
 * Removes the service and resource control policies (SCPs and RCPs) that do not apply to this request
 * (Organizations user guide, "SCP effects on permissions" and "RCP effects on permissions").
 */
function withoutExemptions(
  policies: Policies,
  { action, context }: AccessRequest,
  caller: PolicyCaller,
): Policies {
  const isServiceLinked = SERVICE_LINKED_ROLE.test(context.get('aws:principalarn')?.[0] ?? '');
  return {
    ...policies,
    scp: isServiceLinked || caller.principal.account === undefined ? undefined : policies.scp,
    rcp: isServiceLinked || action === 'kms:retiregrant' ? undefined : policies.rcp,
  };
}

type CasePolicies = Static<typeof decisionCaseSchema>['policies'];

function compileAll(
  { identity, resource, boundary, session, scp, rcp }: CasePolicies,
  attachment: Attachment,
): Policies {
  const list = (name: string, listed: readonly unknown[] | undefined, attachment: Attachment = 'identity') =>
    listed?.map((each, index) => compileOne(each, `${name}[${index}]`, attachment));
  return {
    identity: list('identity', identity),
    resource: resource && compileOne(resource, 'resource', attachment),
    boundary: list('boundary', boundary),
    session: list('session', session),
    scp: scp?.map((level, index) => list(`scp[${index}]`, level) ?? []),
    rcp: rcp?.map((level, index) => list(`rcp[${index}]`, level, 'resource') ?? []),
  };
}

function compileOne(document: unknown, name: string, attachment: Attachment): CompiledPolicy {
  if (Object.keys(document as object).length === 0) return { name, allow: [], deny: [] };
  try {
    return compilePolicy(readPolicy(document, attachment), name);
  } catch (error) {
    throw error instanceof PolicyError ? new PolicyError(`${name}: ${error.message}`) : error;
  }
}

type CaseRequest = Static<typeof decisionCaseSchema>['request'];

function callerOf(asked: CaseRequest['principal']): PolicyCaller {
  if (asked === 'anonymous') return anonymousCaller;
  if (typeof asked === 'object')
    return 'service' in asked
      ? outsideCaller('Service', asked.service)
      : outsideCaller('Federated', asked.federated);
  const caller = callerByArn(asked);
  if (caller !== undefined) return caller;
  throw new SchemaError(
    `request.principal must be "anonymous" or the ARN of a root, user, role or session, not ${asked}`,
  );
}

/** Derives condition values from the request, as AWS does. Values in the document take precedence. */
function contextOf(
  { action, context = {} }: CaseRequest,
  { principal, keys }: PolicyCaller,
  resourceAccount: AccountId | undefined,
): Context {
  const now = Date.now();
  const known: Record<string, string | undefined> = {
    ...keys,
    'aws:currenttime': new Date(now).toISOString(),
    'aws:epochtime': String(Math.floor(now / 1000)),
    'aws:resourceaccount': resourceAccount,
    ...(/^kms:/i.test(action) && { 'kms:calleraccount': principal.account }),
  };
  const values = new Map<string, readonly string[]>();
  for (const [key, value] of Object.entries(known)) if (value !== undefined) values.set(key, [value]);
  const given = new Set<string>();
  for (const [name, value] of Object.entries(context)) {
    const key = lowerCase(name);
    if (given.has(key))
      throw new SchemaError(
        `request.context.${name} appears twice: the case of a condition key does not matter`,
      );
    given.add(key);
    values.set(key, [value].flat().map(String));
  }
  return values;
}
