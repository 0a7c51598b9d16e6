/**
 * Compiles parsed policies (document.ts) into matcher functions, so that evaluating a request involves no
 * parsing. The matchers test whether one statement applies to a request, and decide.ts combines their
 * results.
 */

import type { ConditionValues } from '@lockholm/base/aws/call';
import type { StepBudget } from '@lockholm/base/scheduling/step-budget';
import type { Condition, PolicyDocument, Statement, Values } from './document.ts';
import { type Comparison, operatorNamed } from './operators.ts';
import { isAdministrative } from './own-actions.ts';
import {
  type ArnPattern,
  compileArnPattern,
  compileWildcards,
  type Evaluation,
  hasPrefix,
  lowerCase,
  matches,
  matchesArn,
  VALUE_STEPS,
  valuesOfKey,
} from './pattern.ts';
import {
  compilePrincipals,
  type PolicyPrincipal,
  type PrincipalMatch,
  type PrincipalMatcher,
} from './principal.ts';

/** A request to be authorized. */
export interface AccessRequest extends Evaluation {
  readonly principal: PolicyPrincipal;
  /** In lower case, such as `kms:decrypt`, because actions are case-insensitive. */
  readonly action: string;
  /** An ARN, or `*` for actions without a resource. */
  readonly resource: string;
}

export interface CompiledStatement {
  /** The name of its policy. */
  readonly policy: string;
  /** The Sid, or the position in the policy. */
  readonly id: string;
  /** The zero-based position in the policy. */
  readonly position: number;
  readonly source: Statement;
  /** Whether its policy's version supports policy variables, such as `${aws:username}`. */
  readonly variables: boolean;
  readonly coversAction: (action: string, budget: StepBudget) => boolean;
  /** Whether action, resource and conditions match. */
  readonly covers: (request: AccessRequest) => boolean;
  /** Returns the conditions that do not hold, or undefined if the action or resource does not match. */
  readonly unmet: (request: AccessRequest) => readonly Condition[] | undefined;
  /** Undefined if the statement has no Principal element. */
  readonly principal: PrincipalMatcher | undefined;
}

export interface CompiledPolicy {
  /** The name shown in explanations, such as `identity[0]` or the policy's ARN. */
  readonly name: string;
  readonly allow: readonly CompiledStatement[];
  readonly deny: readonly CompiledStatement[];
  /** The source document, if explanations should quote its statements. */
  readonly text?: string;
}

/**
 * Compiles a validated document, and splits its statements by effect. `name` identifies it in explanations.
 */
export function compilePolicy({ statements, variables }: PolicyDocument, name: string): CompiledPolicy {
  const compiled = (effect: Statement['effect']): readonly CompiledStatement[] =>
    statements.flatMap((statement, position) =>
      statement.effect === effect
        ? [{ ...compileStatement(statement, variables), policy: name, position }]
        : [],
    );
  return { name, allow: compiled('Allow'), deny: compiled('Deny') };
}

/** Returns how closely the statement matches the caller, or undefined if it does not apply to the request. */
export function matchStatement(
  { principal, covers }: CompiledStatement,
  request: AccessRequest,
  hasBoundary: boolean,
): PrincipalMatch | undefined {
  request.budget.spend(VALUE_STEPS);
  const match = principal === undefined ? 'caller' : principal(request.principal, hasBoundary);
  return match !== undefined && covers(request) ? match : undefined;
}

function compileStatement(
  statement: Statement,
  variables: boolean,
): Omit<CompiledStatement, 'policy' | 'position'> {
  const { id, effect, action, resource, principal } = statement;
  const matchesAction = compileActions(action);
  // An Allow with NotAction never matches Lockholm's own administrative actions (own-actions.ts).
  const coversAction: typeof matchesAction =
    effect === 'Allow' && action.not
      ? (name, budget) => !isAdministrative(name) && matchesAction(name, budget)
      : matchesAction;
  const coversResource = compileResources(resource, effect, variables);
  const conditions = statement.conditions.map((each) => compileCondition(each, effect, variables));
  return {
    id,
    source: statement,
    variables,
    coversAction,
    principal: principal && compilePrincipals(principal, effect),
    covers: (request) => {
      if (!coversAction(request.action, request.budget) || !coversResource(request)) return false;
      for (const holds of conditions) if (!holds(request)) return false;
      return true;
    },
    unmet: (request) =>
      coversAction(request.action, request.budget) && coversResource(request)
        ? statement.conditions.filter((_, index) => conditions[index]?.(request) === false)
        : undefined,
  };
}

/** Returns a test for whether an action, in lower case, matches an Action or NotAction element. */
export function compileActions({ not, values }: Values): (action: string, budget: StepBudget) => boolean {
  const names = values.map(lowerCase);
  if (names.includes('*')) return () => !not;
  const exact = new Set(names.filter((name) => !/[*?]/.test(name)));
  const patterns = names.filter((name) => /[*?]/.test(name)).map((name) => compileWildcards(name));
  return (action, budget) =>
    (exact.has(action) || patterns.some((each) => matches(each, action, budget))) !== not;
}

/**
 * Returns a test for whether a request matches a Resource or NotResource element.
 *
 * A pattern with an unresolved variable matches nothing. Under NotResource that would widen an Allow, so in
 * that case the statement applies only if it is a Deny.
 */
export function compileResources(
  resource: Values | undefined,
  effect: Statement['effect'],
  variables: boolean,
): (request: AccessRequest) => boolean {
  if (resource === undefined) return () => true;
  const { not, values } = resource;
  if (values.includes('*')) return () => !not;
  const patterns = values.map((value) => compileResource(value, variables));
  return (request) => {
    let unresolved = false;
    for (const pattern of patterns) {
      request.budget.spend(VALUE_STEPS);
      const matched = pattern(request.resource, request);
      if (matched) return !not;
      unresolved ||= matched === undefined;
    }
    return not && (!unresolved || effect === 'Deny');
  };
}

/**
 * Compiles one resource pattern. A `*` at the end of an ARN segment also matches across colons (IAM user
 * guide, "Resource").
 */
function compileResource(text: string, variables: boolean): Comparison {
  const parts: ArnPattern = compileArnPattern(text, variables);
  // Whether the pattern has a `*` at the end of a segment, and so is also tried against the whole ARN.
  const reaches = /\*:/.test(text) && !text.includes('${');
  const whole = compileWildcards(text);
  // Most patterns are for other resources, and one comparison with the text before the first wildcard rules
  // them out. A pattern with a variable has no such shortcut, because an unresolved variable must be
  // reported.
  const prefix = text.includes('${') ? '' : text.slice(0, whole.plain.length);
  return (arn, evaluation) => {
    if (arn === '*' || !hasPrefix(arn, prefix, evaluation.budget)) return false;
    const matched = matchesArn(parts, arn, evaluation);
    return matched === false && reaches ? matches(whole, arn, evaluation.budget) : matched;
  };
}

/**
 * Condition keys that end in a tag key or an encryption context key. Those are case-sensitive but condition
 * keys are not, so the tags `Team` and `team` both supply values for `aws:ResourceTag/team`.
 */
const WITH_NAME = /^(?:[a-z0-9]+:[a-z]+tag\/|kms:encryptioncontext:)/;

/** Tests whether one condition holds. A statement applies only if all of its conditions hold. */
type ConditionTest = (evaluation: Evaluation) => boolean;
type Found = NonNullable<ConditionValues>;

/** Whether a value in a policy is an exact name, or a pattern that is written for aliases. */
const isForOtherNames = (value: string): boolean => !/[*?]/.test(value) || value.includes('alias/');

/**
 * Returns the test for one condition. Ambiguous cases are resolved toward denying access, so the test depends
 * on the statement's `effect`.
 * @param variables Whether the policy's version supports policy variables.
 * @throws TypeError for an unknown operator, which the parser has already refused.
 */
export function compileCondition(
  { operator: name, key: keyName, values }: Condition,
  effect: Statement['effect'],
  variables: boolean,
): ConditionTest {
  const operator = operatorNamed(name);
  if (operator === undefined) throw new TypeError(`unknown operator ${name}`);
  const key = lowerCase(keyName);
  if (operator.isNull) {
    const absent = values.some((value) => value.toLowerCase() === 'true');
    const present = values.some((value) => value.toLowerCase() === 'false');
    return (evaluation) => {
      const found = valuesOfKey(key, evaluation);
      return found === undefined || found.length === 0 || found.isOmitted ? absent : present;
    };
  }
  const comparisons = values.map((value) => operator.compile(value, variables));
  const { negated, quantifier, ifExists } = operator;
  // A value can have other names, such as a key's aliases. Callers choose alias names, so a pattern meant for
  // keys, such as `*key/ID`, must not grant access to `alias/key/ID`.
  // `admits` is true if a match would widen access.
  const admits = (effect === 'Allow') !== negated;
  const forOtherNames = admits
    ? comparisons.filter((_, index) => isForOtherNames(values[index] ?? ''))
    : comparisons;
  const matchesName = (name: string, evaluation: Evaluation): boolean =>
    forOtherNames.some((compare) => {
      evaluation.budget.spend(VALUE_STEPS + name.length);
      return compare(name, evaluation);
    });
  const matchesOne = (
    value: string,
    { otherNames, ignoresAsciiCase }: Found,
    evaluation: Evaluation,
  ): boolean => {
    if (otherNames?.some((name) => matchesName(name, evaluation))) return !negated;
    let unresolved = false;
    for (const compare of comparisons) {
      evaluation.budget.spend(VALUE_STEPS + value.length);
      const matched = compare(value, evaluation, ignoresAsciiCase);
      if (matched) return !negated;
      unresolved ||= matched === undefined;
    }
    // In an Allow, a value that cannot be compared does not count as different.
    return negated && (!unresolved || effect === 'Deny');
  };
  if (quantifier === undefined) {
    // A caller must not mask `Team` with `team`: an Allow needs all values to match, and a Deny needs only
    // one.
    const needsAll = WITH_NAME.test(key) ? effect === 'Allow' : negated;
    return (evaluation) => {
      const found = valuesOfKey(key, evaluation);
      if (found === undefined || found.length === 0) return ifExists || negated;
      return needsAll
        ? found.every((value) => matchesOne(value, found, evaluation))
        : found.some((value) => matchesOne(value, found, evaluation));
    };
  }
  // AWS documents that an empty string counts as an empty set for ForAllValues. For ForAnyValue, only older
  // editions of the IAM user guide say so. A Deny therefore compares the string, so that a caller cannot
  // escape the Deny by sending one.
  const comparesEmptyString = quantifier === 'ForAnyValue' && effect === 'Deny';
  return (evaluation) => {
    const found: Found = valuesOfKey(key, evaluation) ?? [];
    // An empty set always satisfies ForAllValues and never ForAnyValue, even with IfExists.
    if (!comparesEmptyString && found.every((value) => value === '')) return quantifier === 'ForAllValues';
    return quantifier === 'ForAllValues'
      ? found.every((value) => matchesOne(value, found, evaluation))
      : found.some((value) => matchesOne(value, found, evaluation));
  };
}
