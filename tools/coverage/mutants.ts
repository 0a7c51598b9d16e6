/** Finds mutants, draws a sample, and judges each by the tests that reach it. */
import { hash } from 'node:crypto';
import type { Result } from './results.ts';
import type { TestRun } from './run.ts';
import { hashOf, pointsOf, type Span, type SyntaxNode, walk } from './source.ts';

/** Replaces its span. Only a test that runs the code at the offset `trigger` can notice. */
export interface Mutant extends Span {
  readonly kind: string;
  readonly replacement: string;
  readonly trigger: number;
}

export const VERDICTS = ['caught', 'survived', 'not reached', 'gave up'] as const;

interface Runners<Test> {
  runMutated(test: Test): Promise<Omit<TestRun, 'output'>>;
  passesUnchanged(test: Test): Promise<boolean>;
}

const CHECK = /^(?:assert|authori[sz]e|check|refuse|require|validate|verify)(?:[A-Z]|$)/;
const SYNC = /^(?:f?(?:data)?sync|flush)(?:[A-Z]|$)/;

const statementsOf = (arm: SyntaxNode): readonly SyntaxNode[] =>
  arm.type === 'BlockStatement' ? arm.body : [arm];
const isExit = (arm: SyntaxNode) =>
  /^(?:Return|Continue|Break)Statement$/.test(statementsOf(arm).at(-1)?.type ?? '');

function calledName(expression: SyntaxNode): string {
  if (expression.type === 'AwaitExpression') return calledName(expression.argument);
  if (expression.type === 'ChainExpression') return calledName(expression.expression);
  if (expression.type !== 'CallExpression') return '';
  const called =
    expression.callee.type === 'MemberExpression' ? expression.callee.property : expression.callee;
  return called.type === 'Identifier' || called.type === 'PrivateIdentifier' ? called.name : '';
}

/**
 * Returns the mutants of a text. A guard is inverted only if it has an `else`: almost any test would catch
 * the others, which would flatter the score.
 */
export function findMutants(text: string) {
  const mutants: Mutant[] = [];
  const add = (kind: string, { start, end }: Span, replacement: string, trigger = start) =>
    mutants.push({ kind, start, end, replacement, trigger });
  walk(text, (node) => {
    if (node.type === 'ThrowStatement') add('refusal removed', node, ';');
    if (node.type === 'IfStatement' && isExit(node.consequent)) {
      const condition = text.slice(node.test.start, node.test.end);
      if (node.alternate) add('guard inverted', node.test, `!(${condition})`, node.start);
      else
        add('guard removed', node.test, `(${condition}) && false`, statementsOf(node.consequent)[0]?.start);
    }
    if (node.type === 'ExpressionStatement') {
      const name = calledName(node.expression);
      if (CHECK.test(name)) add('check removed', node, ';');
      if (SYNC.test(name)) add('sync removed', node, ';');
    }
  });
  return mutants;
}

export const applyMutant = (text: string, { start, end, replacement }: Mutant) =>
  text.slice(0, start) + replacement + text.slice(end);

/** Returns the expression that stands for a mutant in a build. It is undefined until its text is replaced. */
export const switchOf = (number: number) => `globalThis.MUTANT_${number}_IS_ON`;

/** Puts each mutant of a text behind its switch, so that one build serves a whole sample. */
export function addSwitches(text: string, mutants: readonly (Mutant & { readonly number: number })[]) {
  const insertions = mutants.flatMap(({ number, start, end, replacement }) => {
    const isStatement = replacement === ';';
    const isOn = switchOf(number);
    return [
      { at: start, code: isStatement ? `{ if (!${isOn}) ` : `${isOn} ? ${replacement} : (` },
      { at: end, code: isStatement ? ' }' : ')' },
    ];
  });
  return insertions
    .sort((a, b) => b.at - a.at)
    .reduce((result, { at, code }) => result.slice(0, at) + code + result.slice(at), text);
}

/**
 * Draws from pairs of path and text. A mutant's rank depends on its own code, so edits elsewhere do not
 * reshuffle a sample.
 */
export function drawSample(sources: readonly (readonly [string, string])[], size: number, seed: number) {
  const all = sources.flatMap(([path, text]) =>
    [...Map.groupBy(findMutants(text), ({ start, end }) => text.slice(start, end))].flatMap(([code, same]) =>
      same.map((mutant, index) => ({
        ...mutant,
        path,
        rank: hash('sha1', `${seed} ${path} ${index} ${code}`),
      })),
    ),
  );
  return { total: all.length, mutants: all.sort((a, b) => (a.rank < b.rank ? -1 : 1)).slice(0, size) };
}

/**
 * Returns the results of the tests that reach a mutant. If its file has changed, all that used it count.
 * Cheap tests come first, and those that run most of the file, because they are likely to be about it.
 */
export function findReaching({ path, trigger }: Mutant & { path: string }, results: readonly Result[]) {
  const index = pointsOf(path).findIndex(({ start, minus }) => start === trigger && !minus);
  const isReaching = (source: Result['sources'][string] | undefined) =>
    source && (source.hash !== hashOf(path) || source.points.includes(index));
  const cost = ({ seconds, sources }: Result) => seconds / ((sources[path]?.points.length ?? 0) + 1) ** 6;
  return results.filter(({ sources }) => isReaching(sources[path])).sort((a, b) => cost(a) - cost(b));
}

/**
 * Runs tests until one fails twice that passes without the mutant: a single failure could be an accident. A
 * mutant has survived only if all of them passed.
 */
export async function judge<Test extends { readonly test: string }>(
  tests: readonly Test[],
  budgetSeconds: number,
  { runMutated, passesUnchanged }: Runners<Test>,
): Promise<{ verdict: (typeof VERDICTS)[number]; reason: string }> {
  if (tests.length === 0) return { verdict: 'not reached', reason: 'no measured test runs it' };
  const doubts = [];
  let passed = 0;
  let spent = 0;
  for (const each of tests) {
    if (spent >= budgetSeconds) {
      doubts.push('out of time, raise --budget');
      break;
    }
    const { outcome, seconds } = await runMutated(each);
    spent += seconds;
    if (outcome === 'passed') passed++;
    else if (outcome === 'timed out') doubts.push(`${each.test} timed out`);
    else if (!(await passesUnchanged(each))) doubts.push(`${each.test} also fails without the mutant`);
    else if ((await runMutated(each)).outcome !== 'failed') doubts.push(`${each.test} failed only once`);
    else return { verdict: 'caught', reason: `by ${each.test}` };
  }
  const reason = [`${passed} of ${tests.length} test files passed`, ...doubts].join('; ');
  return { verdict: doubts.length > 0 ? 'gave up' : 'survived', reason };
}
