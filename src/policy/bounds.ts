/**
 * Determines whether policies allow none, some or all of a set of requests, such as every Decrypt call by any
 * user of an account. The custody report uses it to work out who could read data.
 *
 * A test in a statement (of its principal, resource or a condition) is *open* if its result differs within
 * the set. `decide`, the evaluator for single requests, is called twice. For the best case, open tests hold
 * in every Allow and fail in every Deny. For the worst case, it is the reverse. The two results bound the
 * outcome of every request in the set, because `decide` is monotone: more Allows and fewer Denies never
 * remove access.
 */

import type { ConditionValues } from '@lockholm/base/aws/call';
import { statementName } from '@lockholm/base/aws/statement-name';
import { BudgetExceeded, StepBudget } from '@lockholm/base/scheduling/step-budget';
import {
  type AccessRequest,
  type CompiledPolicy,
  type CompiledStatement,
  compileCondition,
  compileResources,
} from './compile.ts';
import { type Allowance, decide, type Policies, type PolicySubject } from './decide.ts';
import type { Condition } from './document.ts';
import { conditionText } from './explain.ts';
import { lowerCase, VALUE_STEPS } from './pattern.ts';
import { type PolicyPrincipal, principalName } from './principal.ts';

export const OPEN = 'open';
type Truth = boolean | typeof OPEN;

/**
 * Returns the values of a lower-case condition key if they are the same in every request of a set, or else
 * `OPEN`.
 */
export type FixedKeys = (key: string) => ConditionValues | typeof OPEN;

/** A set of callers, described by what its members have in common. */
export interface CallerSet {
  /** The principal, with only the names that all members share. */
  readonly principal: PolicyPrincipal;
  /** Whether some member has this name, in the form of `principalName`. */
  readonly mayBeNamed: (name: string) => boolean;
  readonly keys: FixedKeys;
  /** Every member's `aws:PrincipalArn` begins with one of these. */
  readonly arnPrefixes?: readonly string[];
  /**
   * If a condition on an open key has the same result for every member, returns a value of that key which
   * produces this result.
   */
  readonly typicalValue?: (condition: Condition) => string | undefined;
}

/** The requests for one action, by a set of callers, on one resource or on all resources with a prefix. */
export interface RequestSet {
  readonly callers: CallerSet;
  readonly action: string;
  readonly resource: string;
  /** Whether `resource` stands for every ARN that begins with it. */
  readonly isPrefix?: boolean;
  readonly resourceKeys?: FixedKeys | undefined;
}

export interface Bounds {
  readonly allowed: 'never' | 'maybe' | 'always';
  /** The statements and grants that allow the request in the best case. */
  readonly by: readonly Allowance[];
  /**
   * Descriptions of the open tests, each beginning with `if` or `unless`. Empty if the outcome depends only
   * on which member calls.
   */
  readonly conditions: readonly string[];
}

/**
 * Returns whether none, some or all of the requests are allowed. The result is `maybe` if the analysis is
 * inconclusive, or exceeds its step budget.
 */
export function bounds(
  set: RequestSet,
  subject: PolicySubject,
  policies: Pick<Policies, 'identity' | 'resource' | 'boundary' | 'grant'>,
): Bounds {
  const rounding = new OpenTestResolver(set);
  const decideIf = (favoured: Favoured) => {
    const round = (policy: CompiledPolicy) => rounding.round(policy, favoured);
    return decide(rounding.request, subject, {
      identity: policies.identity?.map(round),
      resource: policies.resource && round(policies.resource),
      boundary: policies.boundary?.map(round),
      grant: policies.grant,
    });
  };
  try {
    const best = decideIf('Allow');
    if (best.outcome !== 'allowed') return { allowed: 'never', by: [], conditions: [] };
    const worst = decideIf('Deny');
    if (worst.outcome === 'allowed') return { allowed: 'always', by: worst.by, conditions: [] };
    return { allowed: 'maybe', by: best.by, conditions: [...rounding.conditions] };
  } catch (error) {
    if (!(error instanceof BudgetExceeded)) throw error;
    return { allowed: 'maybe', by: [], conditions: ['if policies that are too complex to analyse allow it'] };
  }
}

/** The effect of the statements in which open tests hold. */
type Favoured = 'Allow' | 'Deny';
type Test = (request: AccessRequest) => boolean;

const parts = new WeakMap<CompiledStatement, ReturnType<typeof compileParts>>();

/** Compiles the elements of a statement one by one, with the matchers that decide real requests. */
const compileParts = ({
  source: { effect, principal, resource, conditions },
  variables,
}: CompiledStatement) => ({
  names: (principal?.values ?? []).map(({ kind, name }) => principalName(kind, name)),
  resources: (resource?.values ?? ['*']).map((pattern) => ({
    pattern,
    test: compileResources({ not: false, values: [pattern] }, effect, variables),
  })),
  conditions: conditions.map((condition) => ({
    condition,
    test: compileCondition(condition, effect, variables),
  })),
});

const partsOf = (statement: CompiledStatement) => parts.getOrInsertComputed(statement, compileParts);

/**
 * Rewrites policies so that each open test is forced to true or false, and collects descriptions of those
 * tests.
 */
class OpenTestResolver {
  readonly request: AccessRequest;
  readonly conditions = new Set<string>();
  readonly #set: RequestSet;
  #openReads = 0;

  constructor(set: RequestSet) {
    const { callers, action, resource, resourceKeys } = set;
    const get = (key: string): ConditionValues => {
      const ofCaller = callers.keys(key);
      const values = ofCaller === OPEN && resourceKeys ? resourceKeys(key) : ofCaller;
      if (values !== OPEN) return values;
      this.#openReads++;
      return undefined;
    };
    const { principal } = callers;
    this.#set = set;
    this.request = {
      principal,
      action: lowerCase(action),
      resource,
      context: { get },
      budget: new StepBudget(),
    };
  }

  round({ name, allow, deny }: CompiledPolicy, favoured: Favoured): CompiledPolicy {
    const { action, budget } = this.request;
    const rounded = (statements: readonly CompiledStatement[], holds: boolean) =>
      statements
        .filter((each) => each.coversAction(action, budget))
        .map((each) => this.#statement(each, holds));
    return { name, allow: rounded(allow, favoured === 'Allow'), deny: rounded(deny, favoured === 'Deny') };
  }

  #statement(statement: CompiledStatement, holds: boolean): CompiledStatement {
    const { principal: match, source } = statement;
    let namesAll = true;
    return {
      ...statement,
      principal:
        match &&
        ((fewest, hasBoundary) => {
          const { names } = partsOf(statement);
          this.request.budget.spend(VALUE_STEPS * names.length);
          // `fewest` has the names that all callers in the set share. `most` adds every listed name that some
          // caller has.
          const most = { ...fewest, names: [...fewest.names, ...names.filter(this.#set.callers.mayBeNamed)] };
          const [narrow, wide] = source.principal?.not ? [most, fewest] : [fewest, most];
          namesAll = match(narrow, hasBoundary) !== undefined;
          return match(holds ? wide : narrow, hasBoundary);
        }),
      covers: () => {
        const open = this.#openTests(statement);
        if (open === undefined) return false;
        const isDeny = source.effect === 'Deny';
        const shown =
          isDeny && !namesAll ? [`${statementName(statement)} applies to the caller`, ...open] : open;
        if (shown.length > 0) this.conditions.add(`${isDeny ? 'unless' : 'if'} ${shown.join(' and ')}`);
        return holds || open.length === 0;
      },
    };
  }

  /**
   * Describes the open tests of resource and conditions. Returns undefined if a test fails for the whole set.
   */
  #openTests(statement: CompiledStatement): readonly string[] | undefined {
    const { not = false, values = [] } = statement.source.resource ?? {};
    const covered = this.#resource(statement, not);
    if (covered === false) return undefined;
    const open = covered === OPEN ? [`the resource is ${not ? 'not ' : ''}${values.join(' or ')}`] : [];
    for (const { condition, test } of partsOf(statement).conditions) {
      const typical = this.#set.callers.typicalValue?.(condition);
      const known =
        typical === undefined
          ? this.#run(test)
          : test({ ...this.request, context: { get: () => [typical] } });
      const truth = known === OPEN ? this.#byArnPrefix(condition, test) : known;
      if (truth === false) return undefined;
      if (truth === OPEN) open.push(conditionText(condition));
    }
    return open;
  }

  #resource(statement: CompiledStatement, not: boolean): Truth {
    const { resource, isPrefix } = this.#set;
    const truths = partsOf(statement).resources.map(({ pattern, test }): Truth => {
      this.request.budget.spend(VALUE_STEPS);
      // Under NotResource, an unresolved variable changes the meaning of the whole element.
      if (not && pattern.includes('${')) return OPEN;
      if (matchesNone(pattern, resource)) return false;
      const truth = this.#run(test);
      return !isPrefix || (truth === true && pattern.endsWith('*')) ? truth : OPEN;
    });
    if (truths.includes(true)) return !not;
    return truths.includes(OPEN) ? OPEN : not;
  }

  /**
   * Runs a test. A test is open if it reads a key that is not fixed. New keys and operators therefore need no
   * code here.
   */
  #run(test: Test): Truth {
    const before = this.#openReads;
    const result = test(this.request);
    return this.#openReads === before ? result : OPEN;
  }

  /**
   * Evaluates a condition on `aws:PrincipalArn` from the callers' ARN prefixes. If each pattern matches
   * either all or none of the ARNs with a prefix, testing one such ARN decides for all of them.
   */
  #byArnPrefix({ operator, key, values }: Condition, test: Test): Truth {
    if (lowerCase(key) !== 'aws:principalarn' || !/^(?:String|Arn)(?:Not)?(?:Equals|Like)$/.test(operator))
      return OPEN;
    if (values.some((value) => value.includes('${'))) return OPEN;
    const hasWildcards = operator.startsWith('Arn') || operator.endsWith('Like');
    const [first = OPEN, ...others] = (this.#set.callers.arnPrefixes ?? []).map((prefix): Truth => {
      const matchesAll = (value: string) =>
        hasWildcards && value.endsWith('*') && prefix.startsWith(value.slice(0, -1));
      if (!values.every((value) => matchesNone(value, prefix) || matchesAll(value))) return OPEN;
      return test({ ...this.request, context: { get: () => [`${prefix}x`] } });
    });
    return others.every((truth) => truth === first) ? first : OPEN;
  }
}

/** Returns the part of a pattern before its first wildcard or variable. Every match begins with it. */
export const literalBeginning = (pattern: string): string => pattern.split(/[*?$\ufffe\uffff]/, 1)[0] ?? '';

/** Whether a pattern is certain to match no ARN that begins with `prefix`. */
function matchesNone(pattern: string, prefix: string): boolean {
  const literal = literalBeginning(pattern);
  if (literal.startsWith(prefix)) return false;
  // A pattern without wildcards that is only the start of `prefix` matches nothing, unless it omits some of
  // an ARN's six parts. Omitted parts match anything.
  return !prefix.startsWith(literal) || (literal === pattern && pattern.split(':').length >= 6);
}
