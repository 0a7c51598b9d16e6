/**
 * Describes what an external principal may do, so that a report can be compared with a baseline. Policy
 * statements, KMS grants and replication rules all become rules of one form.
 *
 * The comparison is conservative: a change counts as more access unless the rules show that it is not.
 */
import { BudgetExceeded, StepBudget } from '@lockholm/base/scheduling/step-budget';
import type { Condition, Values } from '@lockholm/policy/document';
import { compileWildcards, matches } from '@lockholm/policy/pattern';

/** A policy statement, or its equivalent. The principals, actions and resources are wildcard patterns. */
export interface Rule {
  readonly effect: 'Allow' | 'Deny';
  readonly principal: Values;
  readonly action: Values;
  readonly resource: Values;
  readonly conditions: readonly Condition[];
  /** For a grant, the time of its creation in ISO 8601. */
  readonly created?: string | undefined;
  /** Set for a grant whose operations and constraints are missing from the recording. */
  readonly isUnrecorded?: boolean;
}

export const oneOf = (...values: readonly string[]): Values => ({ not: false, values });

/** The rule that allows everything, from which other rules are derived. */
export const ALLOW_ALL: Rule = {
  effect: 'Allow',
  principal: oneOf('*'),
  action: oneOf('*'),
  resource: oneOf('*'),
  conditions: [],
};

export const equalTo = (key: string, value: string): Condition => ({
  operator: 'StringEquals',
  key,
  values: [value],
});

/**
 * The rules that apply to external principals. They are computed only for a comparison. They are never part
 * of the report's JSON, because the values of conditions can be secrets, such as an external id.
 *
 * If the rules concern several principals, `Selector` lists the arguments that select among them.
 */
export class Permissions<Selector extends readonly unknown[] = []> {
  readonly #read: (...selector: Selector) => readonly Rule[];

  constructor(read: (...selector: Selector) => readonly Rule[]) {
    this.#read = read;
  }

  rules(...selector: Selector): readonly Rule[] {
    return this.#read(...selector);
  }

  toJSON(): undefined {
    return undefined;
  }
}

/**
 * Returns a phrase that says how the rules `now` allow more than the rules `before`, or undefined if they do
 * not. `at` is the time of the earlier rules.
 */
export function explainWidening(
  before: readonly Rule[],
  now: readonly Rule[],
  at: string,
): string | undefined {
  // A grant cannot be changed, so one that is older than the baseline allowed the same at that time.
  const isOld = ({ created = at }: Rule) => Date.parse(created) <= Date.parse(at);
  const allows = now.filter(({ effect }) => effect === 'Allow');
  // A key can have thousands of grants, so unchanged rules are skipped without comparing each pair.
  const unchanged = new Set(before.map((rule) => JSON.stringify(rule)));
  for (const rule of allows.filter((each) => !unchanged.has(JSON.stringify(each)))) {
    const earlier = before.filter(({ isUnrecorded }) => !isUnrecorded || isOld(rule));
    const action = findUncovered(rule, earlier);
    if (action) return `${describe(action)} is allowed in more cases`;
  }
  for (const rule of before.filter(({ effect }) => effect === 'Deny')) {
    const action = allows.some((each) => mayOverlap(each.action, rule.action)) && findUncovered(rule, now);
    if (action) return `${describe(action)} is denied in fewer cases`;
  }
  return undefined;
}

const describe = ({ not, values }: Values): string =>
  not ? `every action but ${values.join(', ')}` : values.join().replace(/^\*$/, 'every action');

/** Returns an action of the rule for which the others may not have its effect in every case. */
function findUncovered(rule: Rule, others: readonly Rule[]): Values | undefined {
  const alike = others.filter(
    ({ effect, conditions }) =>
      effect === rule.effect &&
      conditions.every((wide) => rule.conditions.some((narrow) => implies(narrow, wide))),
  );
  return split(rule.action).find((action) => {
    const ofAction = alike.filter((each) => covers(lowerCase(each.action), lowerCase(action)));
    return !split(rule.principal).every((principal) => {
      const rules = ofAction.filter((each) => covers(each.principal, principal));
      return split(rule.resource).every((resource) => rules.some((each) => covers(each.resource, resource)));
    });
  });
}

/** Splits a list into its patterns, because a different rule may cover each. A negated list stays whole. */
const split = (list: Values): readonly Values[] => (list.not ? [list] : list.values.map((one) => oneOf(one)));

const lowerCase = ({ not, values }: Values): Values => ({
  not,
  values: values.map((each) => each.toLowerCase()),
});

/** Whether `wide` certainly matches everything that `narrow` matches. */
function covers(wide: Values, narrow: Values): boolean {
  if (!wide.not) return narrow.not ? wide.values.includes('*') : includesAll(wide.values, narrow.values);
  return narrow.not
    ? includesAll(narrow.values, wide.values)
    : !mayOverlap(oneOf(...wide.values), narrow) && !/\$\{/.test([wide.values, narrow.values].join());
}

const includesAll = (wide: readonly string[], narrow: readonly string[]): boolean =>
  narrow.every((one) => wide.includes(one) || wide.some((each) => includes(each, one)));

/**
 * Whether the pattern `wide` matches every text that the pattern `narrow` matches. It matches `narrow` as a
 * text, which is valid only if `*` is the only wildcard of `wide`.
 */
function includes(wide: string, narrow: string): boolean {
  if (!wide.includes('*') || /\?|\$\{\*\}/.test(wide)) return false;
  try {
    return matches(compileWildcards(wide), narrow, new StepBudget());
  } catch (error) {
    if (error instanceof BudgetExceeded) return false;
    throw error;
  }
}

/** Whether some text may match both lists. It compares the patterns up to their first wildcard. */
function mayOverlap(a: Values, b: Values): boolean {
  const beginnings = (list: Values) => lowerCase(list).values.map((each) => each.replace(/[*?].*/s, ''));
  const others = beginnings(b);
  const isRelated = (one: string) => others.some((other) => one.startsWith(other) || other.startsWith(one));
  return a.not || b.not || beginnings(a).some(isRelated);
}

/** Whether the condition `wide` certainly holds whenever `narrow` holds. */
function implies(narrow: Condition, wide: Condition): boolean {
  if (narrow.operator !== wide.operator || narrow.key.toLowerCase() !== wide.key.toLowerCase()) return false;
  // More values make a negated operator hold less often.
  const [more, fewer] = wide.operator.includes('Not') ? [narrow, wide] : [wide, narrow];
  return /String(?:Not)?Like/.test(wide.operator)
    ? includesAll(more.values, fewer.values)
    : fewer.values.every((each) => more.values.includes(each));
}
