/**
 * Refuses the conditions of a new bucket policy that a mistake has emptied. A key that no request has makes a
 * condition constant, so that a Deny never matches, or an Allow always does.
 *
 * S3 refuses an unknown key of S3 or of another service, and a key that one of the actions lacks. The messages
 * for those begin like S3's. S3 accepts any `aws:` key and most values, so those are refused only for an
 * evident typing error that widens access.
 */
import { hash } from 'node:crypto';
import type { StepBudget } from '@lockholm/base/scheduling/step-budget';
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import { nearest } from '@lockholm/base/text/did-you-mean';
import { compileActions, compileCondition } from '@lockholm/policy/compile';
import { type Condition, parsePolicy, type Statement } from '@lockholm/policy/document';
import { lowerCase, variablesIn } from '@lockholm/policy/pattern';
import { malformedPolicy } from '../../errors.ts';
import { globalConditionKeys, s3ConditionKeys } from './aws-actions.ts';

/** The actions of each known key, in lower case like the key. */
const KEYS: ReadonlyMap<string, readonly string[] | 'any'> = new Map([
  ...globalConditionKeys.map((key) => [lowerCase(key), 'any'] as const),
  ...Object.entries(s3ConditionKeys).map(
    ([key, actions]) =>
      [lowerCase(key), actions === 'any' ? actions : actions.map((name) => lowerCase(`s3:${name}`))] as const,
  ),
]);
const KEY_NAMES: readonly string[] = [...KEYS.keys()];
/** The keys of identity providers. Those of an OpenID Connect provider begin with its issuer. */
const OF_PROVIDER = /^(?:saml:|[^:/.]*\.[^:]*:|(?!aws:|s3:).*:(?:aud|sub|amr)$)/i;
const BOOLEAN_KEY = /^aws:(?:securetransport|multifactorauthpresent|viaawsservice|principalisawsservice)$/;
/** Lockholm's own action, for which AWS lists no keys. */
const REKEY = 's3:rekeyobjects';
/** The approximate costs of one search for a similar key, and of compiling one action pattern. */
const SEARCH_STEPS = 20_000;
const PATTERN_STEPS = 200;

/**
 * Throws MalformedPolicy for such a condition in `policy`. The statements of the bucket's `current` policy are
 * exempt, so that its other statements can still be changed. Both policies are valid, and in stored form.
 */
export function checkConditions(policy: string, current: string | undefined, budget: StepBudget): void {
  const { statements, variables } = parsePolicy(policy, 'resource');
  const earlier = current === undefined ? [] : parsePolicy(current, 'resource').statements;
  const stored = new Set(earlier.flatMap(rulesOf));
  for (const statement of statements) {
    if (rulesOf(statement).every((rule) => stored.has(rule))) continue;
    const problem = findProblem(statement, variables, budget);
    if (problem !== undefined) throw malformedPolicy(problem);
  }
}

/** Returns a text for each principal of a statement, which does not depend on the Sid or on any order. */
function rulesOf({ effect, principal, action, resource, conditions }: Statement): readonly string[] {
  const sorted = (part: { readonly values: readonly string[] } | undefined): string =>
    canonicalJson({ ...part, values: part?.values.toSorted() ?? [] });
  const parts = [effect, principal?.not, sorted(action), sorted(resource), conditions.map(sorted).sort()];
  const rule = hash('sha256', JSON.stringify(parts), 'hex');
  return [rule, ...(principal?.values ?? []).map(({ kind, name }) => `${rule} ${kind} ${name}`)];
}

function findProblem(statement: Statement, hasVariables: boolean, budget: StepBudget): string | undefined {
  const { effect, resource, conditions } = statement;
  const isDeny = effect === 'Deny';
  for (const condition of conditions) {
    const holdsWithoutKey = compileCondition(condition, effect, false)({ context: new Map(), budget });
    const widens = holdsWithoutKey !== isDeny;
    // S3 also refuses an Allow that needs such a key. It is accepted here, because it grants nothing by mistake.
    const problem =
      (isDeny || widens ? findKeyProblem(condition.key, statement, widens, budget) : undefined) ??
      findValueProblem(condition, isDeny);
    if (problem !== undefined) return problem;
  }
  // A text with an unresolved variable matches nothing, which never widens an Allow.
  if (!isDeny || !hasVariables) return undefined;
  const compared = conditions.filter((each) => !isNegated(each)).flatMap(({ values }) => values);
  for (const text of [...(resource?.not === false ? resource.values : []), ...compared])
    for (const { key } of variablesIn(text)) {
      const meant = findMeantKey(key, budget);
      if (meant !== undefined) return `Policy has an invalid variable: ${key} (did you mean "${meant}"?)`;
    }
  return undefined;
}

const isNegated = ({ operator }: Condition): boolean => operator.includes('Not');

/** Returns a key as `KEYS` has it. A key with an empty tag key gets a name that is unknown. */
const nameOf = (key: string): string => lowerCase(key).replace(/\/(.*)/s, (_, tag) => (tag ? '/' : ''));

/** Returns the known key that an unknown one resembles. */
function findMeantKey(key: string, budget: StepBudget): string | undefined {
  const name = nameOf(key);
  if (KEYS.has(name) || OF_PROVIDER.test(key)) return undefined;
  budget.spend(SEARCH_STEPS);
  const [meant] = nearest(name.replace(/tags?:.*/s, 'tag/'), KEY_NAMES);
  return meant?.replace(/\/$/, '/TAG');
}

function findKeyProblem(
  key: string,
  { action }: Statement,
  widens: boolean,
  budget: StepBudget,
): string | undefined {
  const name = nameOf(key);
  const actions = KEYS.get(name);
  if (actions === undefined) {
    const meant = findMeantKey(key, budget);
    const isAccepted = name.startsWith('aws:') ? !widens || meant === undefined : OF_PROVIDER.test(key);
    if (isAccepted) return undefined;
    return `Policy has an invalid condition key: ${key}${meant ? ` (did you mean "${meant}"?)` : ''}`;
  }
  if (actions === 'any' || action.not) return undefined;
  const lacking = action.values.find((pattern) => {
    budget.spend(PATTERN_STEPS);
    const covers = compileActions({ not: false, values: [pattern] });
    return lowerCase(pattern) !== REKEY && !actions.some((each) => covers(each, budget));
  });
  return (
    lacking &&
    `Conditions do not apply to combination of actions and resources in statement: ${lacking} has no condition key ${key}`
  );
}

/** Finds a value that no request can have, where the lack of a match widens access. */
function findValueProblem(condition: Condition, isDeny: boolean): string | undefined {
  if (isNegated(condition) === isDeny) return undefined;
  const { operator, key, values } = condition;
  for (const value of values.filter((each) => !each.includes('${'))) {
    const advice = adviseOnValue(operator, lowerCase(key), value);
    if (advice !== undefined) return `The value ${value} of ${operator} can never match ${key}. ${advice}`;
  }
  return undefined;
}

function adviseOnValue(operator: string, key: string, value: string): string | undefined {
  if (operator.includes('Arn') && !/^(?:arn:|[^:]*[*?])/.test(value)) return 'An ARN begins with "arn:".';
  if (!operator.includes('String')) return undefined;
  if (key === 'aws:sourceip' && value.includes('/')) return 'Use IpAddress or NotIpAddress.';
  const text = operator.includes('IgnoreCase') ? lowerCase(value) : value;
  return BOOLEAN_KEY.test(key) && !/^(?:true|false)$|[*?]/.test(text) ? 'Use Bool.' : undefined;
}
