import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseSync, Visitor } from 'rolldown/utils';
import { projectFiles, read } from './source.ts';

/** Node takes a string in the place of the error as the message of the assertion. */
const ANY_ERROR = /^(?:['"`].*|Error|undefined|\/\.[*+]?\/|\(\w*\) => true)$/s;

/** Returns the lines of the calls of `rejects` and `throws` that pass whatever is thrown. */
function findVagueAssertions(text: string): readonly number[] {
  if (!/\b(?:rejects|throws)\(/.test(text)) return [];
  const source = ({ start, end }: { start: number; end: number }) => text.slice(start, end);
  const lines: number[] = [];
  new Visitor({
    CallExpression({ callee, arguments: [, expected], start }) {
      if (!/^(?:[\w.]+\.)?(?:rejects|throws)$/.test(source(callee))) return;
      if (!expected || ANY_ERROR.test(source(expected))) lines.push(text.slice(0, start).split('\n').length);
    },
  }).visit(parseSync('test.ts', text).program);
  return lines;
}

test('rejects and throws name the error, so that a mistake in the test cannot pass as a refusal', () => {
  const vague = projectFiles()
    .filter((path) => /^test\/.*\.ts$/.test(path))
    .flatMap((path) => findVagueAssertions(read(path)).map((line) => `${path}:${line}`));
  assert.deepEqual(vague, []);
});

test('a message, the class Error and a pattern that matches everything do not name an error', () => {
  for (const rest of ['', ", 'why'", ', `why`', ', Error', ", undefined, 'why'", ', /./', ', () => true']) {
    assert.deepEqual(findVagueAssertions(`'é';\nassert.rejects(call(a, b)${rest});`), [2], rest);
  }
  assert.deepEqual(findVagueAssertions('assert.throws(call, RangeError); assert.throws(call, /full/)'), []);
});

interface Span {
  readonly start: number;
  readonly end: number;
}

const SLEEP =
  /\bawait (?:(?:sleep|delay|wait|pause|setTimeout|setImmediate)\(|new Promise\(.*\bset(?:Timeout|Immediate)\b)/;
/** The names under which tests import `setImmediate`. Loops that do work also yield with it. */
const TURN = /\bawait (?:turn|nextTurn)\(/;
const REPETITIONS_OR_TIME = /\b(?:rounds|now)\(/g;

/** The files that may have a polling loop, with the reason. */
const OWN_POLLING: Readonly<Record<string, string>> = {
  'test/support/polling.ts': 'it is the helper',
  'test/system/chaos/processes.ts': 'a timeout is a result of survivors, and no failure',
  'test/system/platforms/failover/pauses.ts': 'it measures the time until a call succeeds',
  'test/system/year/clock.ts': 'a timeout is a result of becomesIdle, and no failure',
};

/**
 * Returns the lines of the loops that sleep until a condition holds. Such a loop does nothing but sleep,
 * calls a function in its condition, or has a statement that leaves it. A loop that paces work until a flag
 * changes, or for a number of rounds, is none of them.
 */
function findPollingLoops(text: string): readonly number[] {
  if (!SLEEP.test(text) && !TURN.test(text)) return [];
  const source = (node: Span | null) => (node ? text.slice(node.start, node.end) : '');
  const loops: (Span & { test: Span | null; body: Span })[] = [];
  const exits: Span[] = [];
  const functions: Span[] = [];
  new Visitor({
    WhileStatement: (node) => void loops.push(node),
    DoWhileStatement: (node) => void loops.push(node),
    ForStatement: (node) => void loops.push(node),
    ReturnStatement: (node) => void exits.push(node),
    BreakStatement: (node) => void exits.push(node),
    ArrowFunctionExpression: (node) => void functions.push(node),
  }).visit(parseSync('test.ts', text).program);
  const contains = (outer: Span, inner: Span) => outer.start <= inner.start && inner.end <= outer.end;
  const leaves = (loop: Span) => (exit: Span) =>
    contains(loop, exit) && !functions.some((each) => contains(loop, each) && contains(each, exit));
  return loops
    .filter((loop) => SLEEP.test(source(loop)) || source(loop.body).search(TURN) === 0)
    .filter(
      (loop) =>
        ([SLEEP, TURN].some((wait) => source(loop.body).search(wait) === 0) &&
          !source(loop).startsWith('for (let')) ||
        /\w\(/.test(source(loop.test).replace(REPETITIONS_OR_TIME, '')) ||
        exits.some(leaves(loop)),
    )
    .map(({ start }) => text.slice(0, start).split('\n').length);
}

test('tests poll with waitFor of test/support/polling.ts, which has a deadline and names what it waits for', () => {
  const polling = projectFiles()
    .filter((path) => /^test\/.*\.ts$/.test(path))
    .map((path) => ({ path, lines: findPollingLoops(read(path)) }))
    .filter(({ lines }) => lines.length > 0);
  assert.deepEqual(
    polling.filter(({ path }) => !(path in OWN_POLLING)),
    [],
  );
  assert.deepEqual(
    polling.map(({ path }) => path),
    Object.keys(OWN_POLLING),
  );
});

test('a private copy of waitFor and a polling loop are found, and paced work is not', () => {
  for (const planted of [
    'async function until(holds) { while (!(await holds())) await pause(); }',
    'async function eventually(look) { for (;;) { if (await look()) return; await sleep(10); } }',
    'for (let tries = 0; !(await isTrue()); tries++) { assert.ok(tries < 600); await wait(200); }',
    'for (const end = now() + 1000; now() < end; await delay(50)) if (isDone) break;',
    'while (commits() === flips) await turn();',
    'while (seen.length < 2) await new Promise((resolve) => setTimeout(resolve, 10));',
  ])
    assert.deepEqual(findPollingLoops(`'é';\n${planted}`), [2], planted);
  assert.deepEqual(findPollingLoops('for (; isRunning; await delay(250)) await addKeys();'), []);
  assert.deepEqual(findPollingLoops('for (let i = 0; i < rounds(3); i++) { kill(); await delay(i); }'), []);
});
