/**
 * Edits policy documents so that they allow a new KMS key wherever they allow an old key. The preview of
 * `lockholm key rekey` proposes these edits. The input is a stored policy, and so is valid JSON.
 */

import { KEY_CONDITION } from './access.ts';

type Values = string | readonly string[];

interface Statement {
  readonly Effect: string;
  Resource?: Values;
  NotResource?: Values;
  readonly Condition?: Record<string, Record<string, Values>>;
}

interface Policy {
  readonly Statement: Statement | readonly Statement[];
}

/** `from` has the ARNs, ids and aliases of the old keys, and `to` is the ARN of the new key. */
export interface KeyChange {
  readonly from: ReadonlySet<string>;
  readonly to: string;
}

/**
 * Returns the policy with the new key allowed wherever an old key is allowed: either `beside` the old key, or
 * `instead` of it. A statement that forbids an old key is unchanged. Returns undefined if nothing changes.
 */
export function admitKey(
  text: string,
  { from, to }: KeyChange,
  how: 'beside' | 'instead',
): string | undefined {
  const policy = JSON.parse(text) as Policy;
  const before = JSON.stringify(policy);
  const admit = (values: Values): Values => {
    const all = [values].flat();
    if (!all.some((value) => from.has(value))) return values;
    return [...new Set([...all.filter((value) => how === 'beside' || !from.has(value)), to])];
  };
  for (const statement of [policy.Statement].flat()) {
    const isAllow = statement.Effect === 'Allow';
    const element = isAllow ? 'Resource' : 'NotResource';
    const resources = statement[element];
    if (resources !== undefined) statement[element] = admit(resources);
    for (const [operator, tests] of Object.entries(statement.Condition ?? {}))
      for (const [key, values] of Object.entries(tests))
        if (key.toLowerCase() === KEY_CONDITION && operator.includes('Not') !== isAllow)
          tests[key] = admit(values);
  }
  const after = JSON.stringify(policy);
  return after === before ? undefined : after;
}

export function addStatements(text: string, statements: readonly object[]): string {
  const policy = JSON.parse(text) as Policy;
  return JSON.stringify({ ...policy, Statement: [...[policy.Statement].flat(), ...statements] });
}
