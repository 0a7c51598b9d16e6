/**
 * Explains why a request was allowed or denied, for error messages, the CLI and the audit log. Nothing here
 * affects the decision itself.
 */
import type { Refusal } from '@lockholm/base/aws/call';
import type { DecidingStatement as RecordedStatement } from '@lockholm/base/aws/decision-text';
import {
  type AccessRequest,
  type CompiledPolicy,
  type CompiledStatement,
  matchStatement,
} from './compile.ts';
import type { Allowance, Decision, Policies, PolicyKind } from './decide.ts';
import type { Condition } from './document.ts';

export interface DecidingStatement {
  readonly kind: PolicyKind;
  /** The policy's name, such as `identity[0]`. */
  readonly policy: string;
  /** Its Sid, or its position in the policy. */
  readonly statement: string;
}

/** Returns the policies of each kind, in display order. */
const policiesOf = (policies: Policies): readonly (readonly [PolicyKind, readonly CompiledPolicy[]])[] => [
  ['identity', policies.identity ?? []],
  ['resource', policies.resource === undefined ? [] : [policies.resource]],
  ['boundary', policies.boundary ?? []],
  ['session', policies.session ?? []],
  ['scp', policies.scp?.flat() ?? []],
  ['rcp', policies.rcp?.flat() ?? []],
];

/** Returns the statements that allowed or denied the request. An implicit deny has none. */
export function decidingStatements(
  decision: Decision,
  request: AccessRequest,
  policies: Policies,
): readonly DecidingStatement[] {
  if (decision.outcome === 'implicitDeny') return [];
  if (decision.outcome === 'explicitDeny')
    return denying(request, policies).map(({ kind, policy, statement }) => ({
      kind,
      policy: policy.name,
      statement: statement.id,
    }));
  return policiesOf(policies)
    .filter(([kind]) => decision.by.some((each) => each.kind === kind))
    .flatMap(([kind, listed]) =>
      listed.flatMap((each) =>
        each.allow
          .filter((statement) => matchStatement(statement, request, false))
          .map((statement) => ({ kind, policy: each.name, statement: statement.id })),
      ),
    );
}

interface Found {
  readonly kind: PolicyKind;
  readonly policy: CompiledPolicy;
  readonly statement: CompiledStatement;
  readonly unmet?: readonly Condition[];
}

const denying = (request: AccessRequest, policies: Policies): readonly Found[] =>
  policiesOf(policies).flatMap(([kind, listed]) =>
    listed.flatMap((policy) =>
      policy.deny
        .filter((statement) => matchStatement(statement, request, policies.boundary !== undefined))
        .map((statement) => ({ kind, policy, statement })),
    ),
  );

/**
 * Returns the audit log's record of the statement or grant that allowed a request. The object is cached per
 * statement, so that it is serialised only once. A resource has only one policy, so a resource policy's name
 * is omitted.
 */
export function recordedAllowance({ kind, statement }: Allowance): RecordedStatement {
  if (statement === undefined) return BY_GRANT;
  const known = recorded.get(statement);
  if (known?.kind === kind) return known;
  const made = {
    kind,
    ...(kind !== 'resource' && { policy: statement.policy }),
    statement: nameOf(statement),
  };
  recorded.set(statement, made);
  return made;
}
const BY_GRANT: RecordedStatement = { kind: 'grant' };
const recorded = new WeakMap<CompiledStatement, RecordedStatement>();

/**
 * Returns the statement's id for the audit log. It truncates the Sid, which in a key policy can be as long as
 * the policy.
 */
const nameOf = ({ id }: CompiledStatement): string => id.slice(0, 128);

/** These limits keep a decision within the audit log's limit of 28 KiB. */
const MAX_STATEMENTS = 8;
const MAX_DETAILS = 3 * 1024;

/**
 * Returns the audit log's record of a refusal: the statements that denied the request or, for an implicit
 * deny, the Allow statements whose conditions failed. If the resource belongs to another account
 * (`isForeign`), that account's statements are omitted, because the record goes into the caller's log.
 */
export function recordedRefusal(
  decision: Exclude<Decision, { outcome: 'allowed' }>,
  request: AccessRequest,
  policies: Policies,
  isForeign: boolean,
): Pick<Refusal, 'missing' | 'statements'> {
  const isDenied = decision.outcome === 'explicitDeny';
  const found = isDenied ? denying(request, policies) : almostAllowing(decision.missing, request, policies);
  const statements = found
    .filter(({ kind }) => !isForeign || (kind !== 'resource' && kind !== 'rcp'))
    .slice(0, MAX_STATEMENTS)
    .map((each) => ({
      kind: each.kind,
      ...(each.kind !== 'resource' && { policy: each.policy.name }),
      statement: nameOf(each.statement),
      ...detailsOf(each),
    }));
  return { missing: isDenied ? [] : decision.missing, statements };
}

/** Returns the Allow statements that would match the request if their conditions held. */
const almostAllowing = (
  missing: readonly PolicyKind[],
  request: AccessRequest,
  policies: Policies,
): readonly Found[] =>
  policiesOf(policies)
    .filter(([kind]) => missing.includes(kind))
    .flatMap(([kind, listed]) =>
      listed.flatMap((policy) =>
        policy.allow.flatMap((statement) => {
          const isNamed = statement.principal?.(request.principal, false) !== undefined;
          const unmet = statement.principal === undefined || isNamed ? statement.unmet(request) : undefined;
          return unmet === undefined || unmet.length === 0 ? [] : [{ kind, policy, statement, unmet }];
        }),
      ),
    );

/** Returns the statement's text and failed conditions, or neither if they are too large. */
function detailsOf({ policy, statement, unmet }: Found): Pick<RecordedStatement, 'text' | 'unmet'> {
  const details = {
    text: textOf(policy, statement),
    ...(unmet !== undefined && { unmet: unmet.map(conditionText) }),
  };
  return Buffer.byteLength(JSON.stringify(details)) > MAX_DETAILS ? {} : details;
}

/** A client can trigger any number of refusals, so cache the text instead of parsing the policy each time. */
const texts = new WeakMap<CompiledStatement, string>();

/** Returns the statement's JSON from the source document. */
function textOf({ text = '{}' }: CompiledPolicy, statement: CompiledStatement): string {
  const known = texts.get(statement);
  if (known !== undefined) return known;
  const { Statement: statements } = JSON.parse(text) as { readonly Statement?: unknown };
  const found = JSON.stringify([statements].flat()[statement.position] ?? {});
  texts.set(statement, found);
  return found;
}

/** Formats a condition for display, such as `aws:username StringEquals alice or bob`. */
export const conditionText = ({ operator, key, values }: Condition): string =>
  `${key} ${operator} ${values.join(' or ')}`;
