/** A case of the comparison: one request and its policies, in a form that is easy to generate and rewrite. */
import type { DecisionResult } from '../../../src/platform/auth/decision-case.ts';
import type { Condition, Values } from '../../../src/policy/document.ts';

export type Outcome = DecisionResult['decision'];

export interface Statement {
  readonly effect: 'Allow' | 'Deny';
  /** Each value is `*`, an account id, an ARN or the name of a service. */
  readonly principal?: Values | undefined;
  readonly action: Values;
  /** Undefined in a trust policy. */
  readonly resource: Values | undefined;
  readonly conditions: readonly Condition[];
}

export interface Policy {
  readonly version: '2012-10-17' | '2008-10-17';
  readonly statements: readonly Statement[];
}

export interface Caller {
  readonly kind: 'user' | 'role session' | 'federated user' | 'root user' | 'service' | 'anonymous';
  /** An ARN, the name of a service, or `anonymous`. */
  readonly name: string;
  readonly account?: string;
  /** The ARN of the role or user behind a session. */
  readonly source?: string;
}

export type Context = Readonly<Record<string, string | readonly string[]>>;

export interface Case {
  readonly caller: Caller;
  readonly action: string;
  readonly resource: string;
  readonly resourceAccount: string;
  readonly context: Context;
  readonly identity: readonly Policy[];
  /** A bucket policy, key policy or trust policy. */
  readonly resourcePolicy: Policy | undefined;
  readonly boundary: Policy | undefined;
  readonly session: Policy | undefined;
}

/** Returns the text of a policy variable. */
export const variable = (key: string): string => `\${${key}}`;

export const rootOf = (account: string): string => `arn:aws:iam::${account}:root`;

export const statementsOf = ({ identity, resourcePolicy, boundary, session }: Case): readonly Statement[] =>
  [...identity, resourcePolicy, boundary, session].flatMap((policy) => policy?.statements ?? []);

/** Returns a copy of a case in which `change` has replaced each statement. */
export function mapStatements(each: Case, change: (statement: Statement, policy: Policy) => Statement): Case {
  const map = (policy: Policy): Policy => ({
    ...policy,
    statements: policy.statements.map((statement) => change(statement, policy)),
  });
  return {
    ...each,
    identity: each.identity.map(map),
    resourcePolicy: each.resourcePolicy && map(each.resourcePolicy),
    boundary: each.boundary && map(each.boundary),
    session: each.session && map(each.session),
  };
}

/** Policies may have a single value in place of a list, so lists of one value are written that way. */
const oneOrMany = <T>(values: readonly T[]): T | readonly T[] | undefined =>
  values.length === 1 ? values[0] : values;

function principalElement(values: readonly string[]): unknown {
  if (values.length === 1 && values[0] === '*') return '*';
  const byKind = Map.groupBy(values, (name) => (name.endsWith('.amazonaws.com') ? 'Service' : 'AWS'));
  return Object.fromEntries([...byKind].map(([kind, names]) => [kind, oneOrMany(names)]));
}

function conditionElement(conditions: readonly Condition[]): object {
  const element: Record<string, object> = {};
  for (const { operator, key, values } of conditions)
    element[operator] = { ...element[operator], [key]: oneOrMany(values) };
  return element;
}

/** Returns a policy in AWS's JSON format. */
export function documentOf({ version, statements }: Policy): object {
  const element = (
    name: string,
    listed?: Values,
    write: (values: readonly string[]) => unknown = oneOrMany,
  ) => listed && { [listed.not ? `Not${name}` : name]: write(listed.values) };
  return {
    Version: version,
    Statement: statements.map(({ effect, principal, action, resource, conditions }) => ({
      Effect: effect,
      ...element('Principal', principal, principalElement),
      ...element('Action', action),
      ...element('Resource', resource),
      ...(conditions.length > 0 && { Condition: conditionElement(conditions) }),
    })),
  };
}

/** Returns a case as the input of `lockholm policy decide`. */
export function decisionCaseOf(each: Case): object {
  const { caller, action, resource, resourceAccount, context, resourcePolicy, boundary, session } = each;
  const principal = caller.kind === 'service' ? { service: caller.name } : caller.name;
  return {
    request: { principal, action, resource, resourceAccount, context },
    policies: {
      identity: each.identity.map(documentOf),
      ...(resourcePolicy && { resource: documentOf(resourcePolicy) }),
      ...(boundary && { boundary: [documentOf(boundary)] }),
      ...(session && { session: [documentOf(session)] }),
    },
  };
}
