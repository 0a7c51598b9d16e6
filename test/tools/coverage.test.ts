/** The parts of `npm run coverage` and `npm run mutate` that decide their numbers. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { copyFileSync, globSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { createReducer, selectReached } from '../../tools/coverage/counts.ts';
import {
  addSwitches,
  applyMutant,
  drawSample,
  findMutants,
  judge,
  switchOf,
} from '../../tools/coverage/mutants.ts';
import { findPoints } from '../../tools/coverage/source.ts';

test('a killed grandchild without an environment reports exactly the branches that it took', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-probe-'));
  const file = (name: string) => join(folder.path, name);
  const text = `// Offsets count characters, not bytes: ≠ ≠ ≠
    const unused = (a) => (a ? 'x' : 'y');
    function f(a) { if (a < 0) throw 1; if (a > 0) return a > 5 ? 'big' : 'small'; }
    function g(a) { if (a) return; const b = a ? 1 : 2; if (b) throw 2; }
    async function h(a) { a && (await a); if (a) throw 3; }
    f(1), g(1), h(0);
    process.kill(process.pid, 'SIGKILL');`;
  writeFileSync(file('child.mjs'), text);
  writeFileSync(file('settings.json'), JSON.stringify({ prefixes: ['file:'] }));
  copyFileSync(join(import.meta.dirname, '../../tools/coverage/probe.cjs'), file('probe.cjs'));
  const parent = `child_process.spawn(process.execPath, ['child.mjs'], { env: {} })`;
  // Through a shell, this process gets no second probe under `npm run coverage`.
  spawnSync('sh', ['-c', '"$0" --require ./probe.cjs -e "$1"', process.execPath, parent], {
    cwd: folder.path,
  });
  const points = findPoints(text);
  const reduce = createReducer(
    text,
    points.map(({ start }, index) => ({ at: start, index })),
  );
  const counts: number[] = [];
  const scripts = globSync(file('*.counts')).flatMap((path) => JSON.parse(readFileSync(path, 'utf8')));
  for (const { functions } of scripts.filter(({ url }) => url.endsWith('child.mjs')))
    for (const [{ index }, count] of reduce(functions)) counts[index] = (counts[index] ?? 0) + count;
  const reached = selectReached(points, counts);
  const taken = points
    .filter(({ kind }, index) => kind === 'branch' && reached.includes(index))
    .map(({ start, end, minus }) => `${minus ? 'else of ' : ''}${text.slice(start, end)}`);
  assert.deepEqual(taken, [
    'else of if (a < 0) throw 1;',
    "return a > 5 ? 'big' : 'small';",
    "'small'",
    'return;',
    'else of if (a) throw 3;',
  ]);
});

test('mutants remove refusals, guards, checks and syncs, and nothing else', () => {
  const inFunction = (body: string) => `async function f() { ${body} }`;
  for (const [before = '', ...after] of [
    ['if (a) throw e;', 'if (a) ;'],
    ['if (a || b) return;', 'if ((a || b) && false) return;'],
    ['if (a) return; else b();', 'if (!(a)) return; else b();'],
    ['requireOwner(a);', ';'],
    ['await file?.datasync();', ';'],
    ['if (a) checkpoint(); rmSync(a);'],
  ]) {
    const text = inFunction(before);
    assert.deepEqual(
      findMutants(text).map((mutant) => applyMutant(text, mutant)),
      after.map(inFunction),
    );
  }
});

test('the seed decides the sample', () => {
  const draw = (seed: number) => drawSample([['a.ts', 'throw e;'.repeat(50)]], 5, seed).mutants;
  assert.equal(draw(1).length, 5);
  assert.deepEqual(draw(1), draw(1));
  assert.notDeepEqual(draw(1), draw(2));
});

for (const [outcomes, isSound, expected, expectedRuns] of [
  [[], true, 'not reached', 0],
  [['passed', 'passed'], true, 'survived', 2],
  [['failed', 'failed', 'passed'], true, 'caught', 2],
  [['failed', 'passed', 'passed'], true, 'gave up', 3],
  [['failed', 'passed'], false, 'gave up', 2],
  [['timed out'], true, 'gave up', 1],
  [['passed', 'passed', 'failed'], true, 'gave up', 2],
] as const) {
  test(`with time for two, ${isSound ? 'sound' : 'broken'} tests [${outcomes}] mean "${expected}"`, async () => {
    let runs = 0;
    const runMutated = async () => ({
      outcome: outcomes[runs++] ?? assert.fail('too many runs'),
      seconds: 1,
    });
    const tests = outcomes.map(() => ({ test: 'a.test.ts' }));
    const { verdict } = await judge(tests, 2, { runMutated, passesUnchanged: async () => isSound });
    assert.deepEqual([verdict, runs], [expected, expectedRuns]);
  });
}

test('each switch in a build has the effect of its mutant, and none until it is turned on', () => {
  const text = `const check = (work) => work();
    function f(n) {
      if (n === 0) throw 'refused';
      else if (n === 1 || n === 5) return 'guarded';
      check(() => { if (n === 2) throw 'nested'; });
      if (n === 3) return 'first'; else return 'second';
    }
    [0, 1, 2, 3, 4].map((n) => { try { return f(n); } catch (error) { return error; } }).join();`;
  const mutants = findMutants(text).map((mutant, number) => ({ ...mutant, number }));
  const built = addSwitches(text, mutants);
  assert.equal(runInNewContext(built), 'refused,guarded,nested,first,second');
  assert.equal(mutants.length, 5);
  for (const mutant of mutants)
    assert.equal(
      runInNewContext(built.replace(switchOf(mutant.number), 'true')),
      runInNewContext(applyMutant(text, mutant)),
    );
});
