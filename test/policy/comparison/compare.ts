/** Compares the decisions of two evaluators on random cases, and shrinks the first unexplained difference. */
import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import type { Case, Outcome } from './case.ts';
import { cases } from './generate.ts';
import type { Rule } from './known-differences.ts';
import type { Simulate } from './simulator.ts';

export interface Comparison {
  readonly decide: (each: Case) => Outcome;
  readonly simulate: Simulate;
  readonly rules: readonly Rule[];
}

export interface Verdict {
  readonly ours: Outcome;
  readonly theirs: Outcome;
  /** The rules that together explain a difference. Empty if there is no difference, or no explanation. */
  readonly excludedBy: readonly Rule[];
}

export const isUnexplained = ({ ours, theirs, excludedBy }: Verdict): boolean =>
  ours !== theirs && excludedBy.length === 0;

/** Decides one case with both evaluators. If they differ, finds the rules that explain the difference. */
export async function judge(each: Case, { decide, simulate, rules }: Comparison): Promise<Verdict> {
  const [ours, theirs] = [decide(each), await simulate(each)];
  if (ours === theirs) return { ours, theirs, excludedBy: [] };
  const explain = async (chosen: readonly Rule[]) =>
    chosen.length > 0 && (await simulate(chosen.reduce((last, rule) => rule.restate(last), each))) === ours;
  let needed = rules.filter((rule) => !isDeepStrictEqual(rule.restate(each), each));
  // All rules must apply together, because a selection could hide a fault of ours behind one of theirs.
  if (!(await explain(needed))) return { ours, theirs, excludedBy: [] };
  for (const rule of needed) {
    const others = needed.filter((other) => other !== rule);
    if (await explain(others)) needed = others;
  }
  return { ours, theirs, excludedBy: needed };
}

export interface Difference {
  /** The number of cases up to and including the one that differed. */
  readonly after: number;
  readonly shrunk: Case;
}

/**
 * Runs `count` cases, and returns the first that differs without an explanation. `record` gets each case
 * before that one.
 * @throws If an evaluator refuses a case.
 */
export async function findDifference(
  comparison: Comparison,
  { seed, count }: { readonly seed: number; readonly count: number },
  record?: (each: Case, verdict: Verdict) => void,
): Promise<Difference | undefined> {
  let passed = 0;
  // While fast-check shrinks, each case that fails is smaller than the one before it.
  let shrunk: Case | undefined;
  const property = fc.property(cases, async (each) => {
    const verdict = await judge(each, comparison);
    if (isUnexplained(verdict)) shrunk = each;
    if (shrunk === undefined) {
      passed += 1;
      record?.(each, verdict);
    }
    return !isUnexplained(verdict);
  });
  try {
    await fc.assert(property, { seed, numRuns: count });
    return undefined;
  } catch (error) {
    if (shrunk === undefined) throw error;
    return { after: passed + 1, shrunk };
  }
}
