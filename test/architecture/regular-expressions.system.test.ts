/**
 * Every regular expression that the server runs takes linear time, according to the ReDoS checker recheck.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { check } from 'recheck';
import { parseSync, Visitor } from 'rolldown/utils';
import { modelPattern } from '../../src/platform/api/json/constraints.ts';
import { read, sourceFiles } from './source.ts';

/** Each distinct expression, by its text, with a file that has it. */
const expressions = new Map<string, { readonly path: string; readonly expression: RegExp }>();
const builtAtRunTime: string[] = [];

for (const path of sourceFiles()) {
  const add = (expression: RegExp) => expressions.set(String(expression), { path, expression });
  const noteCall = ({ callee }: { readonly callee: object }) => {
    if ('name' in callee && callee.name === 'RegExp') builtAtRunTime.push(path);
  };
  new Visitor({
    NewExpression: noteCall,
    CallExpression: noteCall,
    Literal(node) {
      if ('regex' in node) add(new RegExp(node.regex.pattern, node.regex.flags));
    },
    // Service models and JSON schemas have their patterns as strings. Those of schemas are all anchored.
    Property({ key, value }) {
      if (!('name' in key) || key.name !== 'pattern') return;
      if (value.type !== 'Literal' || typeof value.value !== 'string') return;
      add(modelPattern(value.value));
    },
  }).visit(parseSync(path, read(path)).program);
}

/**
 * The checker unrolls counted repetitions, which takes minutes. So a large count is read as unlimited, which
 * is stricter. A character that is repeated a nearly fixed number of times gets a small count instead.
 */
const withShortCounts = (source: string): string =>
  source.replace(
    /(?<!\\u?)\{(\d+)(?:,(\d*))?\}/g,
    (whole, from: string, to: string | undefined, at: number) => {
      const min = Number(from);
      const max = to === '' ? Number.POSITIVE_INFINITY : Number(to ?? from);
      if (max <= 4) return whole;
      if (source[at - 1] === ')' || max - min > 8) return min === 0 ? '*' : '+';
      return min === max ? '{2}' : `{${Math.min(min, 1)},2}`;
    },
  );

/** Without time limits and with a fixed seed, the verdict does not depend on the machine or its load. */
const deterministic = {
  timeout: null,
  attackTimeout: null,
  incubationTimeout: null,
  seedingTimeout: null,
  randomSeed: 1,
};

async function isLinear({ source, flags }: RegExp): Promise<boolean> {
  const short = withShortCounts(source);
  if (!/[*+]/.test(short)) return true;
  const analysed = await check(short, flags, { ...deterministic, checker: 'automaton' });
  if (analysed.status !== 'unknown') return analysed.status === 'safe';
  // Automata cannot express lookarounds and back references.
  return (await check(source, flags, { ...deterministic, checker: 'fuzz' })).status === 'safe';
}

test('the checker finds quadratic and exponential expressions', async () => {
  for (const slow of [/\s+$/, /^(?:a+)+$/, /^(?:a{1,70}){1,70}$/, /^(?=a)(?:a|a)*$/])
    assert.equal(await isLinear(slow), false, String(slow));
});

/**
 * Checking all expressions takes minutes, so this file has a hash of each that was found linear. The test
 * rewrites it; commit it with the expression. A new checker, or a change of this test, voids every line.
 */
const VERDICTS = join(import.meta.dirname, 'linear-expressions.txt');

test('every regular expression in the source and the service models is linear', async () => {
  assert.ok(expressions.size > 300);
  const checker =
    JSON.parse(read('node_modules/recheck/package.json')).version + readFileSync(import.meta.filename);
  const before = readFileSync(VERDICTS, 'utf8');
  const known = new Set(before.split('\n'));
  const linear: string[] = [];
  const slow: string[] = [];
  for (const [text, { path, expression }] of expressions) {
    const verdict = hash('sha256', checker + text).slice(0, 16);
    if (known.has(verdict) || (await isLinear(expression))) linear.push(verdict);
    else slow.push(`${path}: ${text}`);
  }
  const after = `${linear.sort().join('\n')}\n`;
  if (after !== before) writeFileSync(VERDICTS, after);
  assert.deepEqual(slow, []);
});

test('only the patterns of the service models are compiled at run time', () => {
  assert.deepEqual(builtAtRunTime, ['src/platform/api/json/constraints.ts']);
});
