/** Counts what the cases of a run covered, and how they were decided. */
import type { Condition } from '../../../src/policy/document.ts';
import { type Case, mapStatements, type Outcome, type Statement, statementsOf } from './case.ts';
import type { Comparison, Verdict } from './compare.ts';
import { OPERATOR_FORMS } from './conditions.ts';

const NO_ACTION = { not: true, values: ['*'] };

function featuresOf(each: Case): Readonly<Record<string, boolean>> {
  const { caller, action, resourcePolicy, context } = each;
  const statements = statementsOf(each);
  const keys = Object.keys(context).map((key) => key.toLowerCase());
  const hasPolicyOf = (service: string) => resourcePolicy !== undefined && action.startsWith(service);
  return {
    'identity policy': each.identity.length > 0,
    'bucket policy': hasPolicyOf('s3:'),
    'key policy': hasPolicyOf('kms:'),
    'trust policy': hasPolicyOf('sts:'),
    'permissions boundary': each.boundary !== undefined,
    'session policy': each.session !== undefined,
    NotAction: statements.some(({ action }) => action.not),
    NotResource: statements.some(({ resource }) => resource?.not),
    NotPrincipal: statements.some(({ principal }) => principal?.not),
    'policy variable': JSON.stringify(statements).includes('${'),
    'missing key': statements.some(({ conditions }) =>
      conditions.some(({ key }) => !keys.includes(key.toLowerCase())),
    ),
    'cross-account access': caller.account !== undefined && caller.account !== each.resourceAccount,
    [`caller: ${caller.kind}`]: true,
  };
}

class Counts extends Map<string, number> {
  add(names: Iterable<string>): void {
    for (const name of new Set(names)) this.set(name, this.of(name) + 1);
  }

  of(name: string): number {
    return this.get(name) ?? 0;
  }
}

const OPERATOR_OF_FORM = new Map(
  [...OPERATOR_FORMS].flatMap(([name, forms]) => forms.map((form) => [form, name])),
);

export class Tally {
  readonly #comparison: Comparison;
  readonly #decisions = new Counts();
  readonly #features = new Counts();
  readonly #operators = new Counts();
  readonly #decidingForms = new Counts();
  readonly #exclusions = new Counts();
  #cases = 0;
  #excluded = 0;

  constructor(comparison: Comparison) {
    this.#comparison = comparison;
  }

  record(each: Case, { ours, excludedBy }: Verdict): void {
    this.#cases += 1;
    if (excludedBy.length > 0) this.#excluded += 1;
    this.#exclusions.add(excludedBy.map(({ name }) => name));
    this.#decisions.add([ours]);
    this.#features.add(Object.entries(featuresOf(each)).flatMap(([name, has]) => (has ? [name] : [])));
    const conditions = statementsOf(each).flatMap(({ conditions }) => conditions);
    this.#operators.add(conditions.map(({ operator }) => OPERATOR_OF_FORM.get(operator) ?? operator));
    // Testing every condition would take longer than the comparison, so each case tests one.
    const sampled = conditions[this.#cases % conditions.length];
    if (sampled !== undefined && this.#decides(sampled, each, ours))
      this.#decidingForms.add([sampled.operator]);
  }

  /** Whether our decision changes if a condition is forced to hold, or to fail. */
  #decides(condition: Condition, each: Case, outcome: Outcome): boolean {
    const changes = (change: (statement: Statement) => Partial<Statement>) =>
      this.#comparison.decide(
        mapStatements(each, (old) => (old.conditions.includes(condition) ? { ...old, ...change(old) } : old)),
      ) !== outcome;
    return (
      changes(() => ({ action: NO_ACTION })) ||
      changes(({ conditions }) => ({ conditions: conditions.filter((other) => other !== condition) }))
    );
  }

  print(): void {
    const row = (name: string, count: number, rest = '') => {
      const share = ((100 * count) / Math.max(this.#cases, 1)).toFixed(2);
      console.log(`  ${name.padEnd(30)}${String(count).padStart(7)}${share.padStart(7)} %${rest}`);
    };
    console.log('\nOur decisions');
    for (const [name, count] of [...this.#decisions].sort()) row(name, count);
    console.log('\nCases with each feature');
    for (const [name, count] of [...this.#features].sort()) row(name, count);
    console.log(
      '\nCases with each operator, and the cases in which a sampled condition determined the decision.',
    );
    console.log('The forms are: plain, IfExists, ForAllValues, with IfExists, ForAnyValue, with IfExists.');
    for (const [name, forms] of OPERATOR_FORMS) {
      const deciding = forms.map((form) => String(this.#decidingForms.of(form)).padStart(6));
      row(name, this.#operators.of(name), deciding.join(''));
    }
    console.log('\nCases that each rule excluded. A case can need several rules.');
    for (const { name, source } of this.#comparison.rules)
      row(name, this.#exclusions.of(name), `  ${source}`);
    console.log(
      `\nOf ${this.#cases} cases, ${this.#cases - this.#excluded} agree and ${this.#excluded} are excluded.`,
    );
  }
}
