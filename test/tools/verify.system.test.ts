/** `npm run verify` in a small clone, whose stages and tests are of this file's making. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, describe, test } from 'node:test';
import { filesOfTier } from '../../tools/test/tiers.ts';
import { selectShard } from '../../tools/verify/plan.ts';
import { root } from '../architecture/source.ts';
import { Clone } from './clone.ts';

describe('a run', () => {
  const clone = new Clone();
  after(() => clone.remove());
  const inClone = (path: string) => join(clone.path, path);
  const write = (path: string, text: string) => {
    mkdirSync(dirname(inClone(path)), { recursive: true });
    clone.write(path, text);
  };

  /** Each check and test notes that it ran, and fails while a file with its name is in broken/. */
  const job = (name: string) =>
    `() => { appendFileSync('ran', '${name}\\n'); if (existsSync('broken/${name}')) throw new Error('${name} is broken'); }`;
  const imports = "import { appendFileSync, existsSync } from 'node:fs';";
  for (const name of ['a', 'b', 'slow', 'later'])
    write(
      `test/${name}.test.ts`,
      `${imports} import { test } from 'node:test'; test('${name}', ${job(name)});`,
    );
  write('test/durations.json', JSON.stringify({ 'test/slow.test.ts': 100 }));
  write(
    'tools/verify/stages.ts',
    `${imports}
    const command = ['tools/test/runner.ts', '--test-concurrency=1'];
    export const jobsOf = (stage) => stage.files?.() ?? [stage.name];
    export const stages = [
      { name: 'check', run: ${job('check')} },
      { name: 'first', command, files: () => ['test/a.test.ts', 'test/b.test.ts', 'test/slow.test.ts'] },
      { name: 'two nodes', command, files: () => ['test/later.test.ts'] },
    ];`,
  );
  // The clone has no program to build, and must not ask a registry.
  write('tools/bootstrap/program.mjs', "export const ensureBuilt = () => 'main.js';");
  write('tools/release/node-security.ts', 'export const nodeSecurity = () => [];');
  mkdirSync(inClone('node_modules/.bin'), { recursive: true });
  symlinkSync(process.execPath, inClone('node_modules/.bin/node'));
  symlinkSync(join(root, 'node_modules/commander'), inClone('node_modules/commander'));

  async function verify(...args: readonly string[]) {
    rmSync(inClone('ran'), { force: true });
    const { code, stdout } = await new Promise<{ code: unknown; stdout: string }>((resolve) => {
      const options = { cwd: clone.path, env: { PATH: process.env.PATH } };
      execFile(process.execPath, ['tools/verify/main.ts', ...args], options, (error, stdout) =>
        resolve({ code: error?.code ?? 0, stdout }),
      );
    });
    const ran = existsSync(inClone('ran')) ? readFileSync(inClone('ran'), 'utf8').trimEnd().split('\n') : [];
    return { code, stdout, ran };
  }

  test('there is nothing to repeat before the first run', async () => {
    assert.equal((await verify('--failed')).code, 1);
  });

  test('no failure stops the rest, the longest file starts first, and the summary counts every failure', async () => {
    for (const name of ['check', 'b', 'later']) write(`broken/${name}`, '');
    const { code, stdout, ran } = await verify('--all');
    assert.equal(code, 1);
    assert.deepEqual(ran, ['check', 'slow', 'a', 'b', 'later']);
    assert.match(stdout, /ℹ tests 5\nℹ pass 2\nℹ fail 3\nℹ skipped 0\nℹ duration_ms \d+\n$/);
  });

  test('--failed repeats only what failed, until it passes', async () => {
    rmSync(inClone('broken/b'));
    rmSync(inClone('broken/check'));
    const second = await verify('--failed');
    assert.deepEqual([second.code, second.ran], [1, ['check', 'b', 'later']]);
    rmSync(inClone('broken/later'));
    const third = await verify('--failed');
    assert.deepEqual([third.code, third.ran], [0, ['later']]);
  });

  test('--failed repeats a file whose tests passed and whose cleanup failed', async () => {
    write('test/cleanup.ts', `${imports} import { after } from 'node:test'; after(${job('cleanup')});`);
    write('test/later.test.ts', `import './cleanup.ts'; ${readFileSync(inClone('test/later.test.ts'))}`);
    write('broken/cleanup', '');
    assert.equal((await verify('--all')).code, 1);
    const { code, ran } = await verify('--failed');
    assert.deepEqual([code, ran], [1, ['later', 'cleanup']]);
  });

  test('--skip-long leaves out the long jobs, and says so', async () => {
    const { code, stdout, ran } = await verify('--all', '--skip-long');
    assert.deepEqual([code, ran], [0, ['check', 'slow', 'a', 'b']]);
    assert.match(stdout, /Left out, because they are long:\n {2}two nodes\n/);
  });

  test('--save-durations records the last run, and keeps the figures of files that failed or did not run', async () => {
    const before = { 'test/a.test.ts': 50, 'test/later.test.ts': 60, 'test/slow.test.ts': 100 };
    write('test/durations.json', JSON.stringify({ ...before, 'test/deleted.test.ts': 70 }));
    write(
      'test/.cache/verify/first.tsv',
      '0.1\tfail\ttest/a.test.ts\n41.5\tpass\ttest/b.test.ts\n0.1\tpass\ttest/slow.test.ts\n',
    );
    const { code, ran } = await verify('--save-durations');
    assert.deepEqual([code, ran], [0, []]);
    assert.deepEqual(JSON.parse(readFileSync(inClone('test/durations.json'), 'utf8')), {
      'test/a.test.ts': 50,
      'test/b.test.ts': 42,
      'test/later.test.ts': 60,
    });
  });

  test('--failed cannot be divided, because the other parts would be forgotten', async () => {
    assert.equal((await verify('--failed', '--shard', '2/2')).code, 1);
  });

  test('a stage that ends before its tests have run has failed', async () => {
    write('tools/test/runner.ts', '');
    const { code, ran } = await verify('--all');
    assert.deepEqual([code, ran], [1, ['check']]);
  });
});

describe('shards', () => {
  const jobs = filesOfTier('system').map((name) => ({ stage: 'system tests', name }));

  test('every job is in exactly one shard, and no shard is empty', () => {
    const shards = ['1/3', '2/3', '3/3'].map((shard) => selectShard(jobs, shard).map(({ name }) => name));
    assert.deepEqual(shards.flat().sort(), filesOfTier('system'));
    assert.ok(shards.every(({ length }) => length > 0));
  });

  test('a shard that does not exist is refused', () => {
    for (const shard of ['0/3', '4/3', '2', '1/0', 'a/b'])
      assert.throws(() => selectShard(jobs, shard), /2\/4/);
  });
});
