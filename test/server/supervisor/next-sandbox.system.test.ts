/** A hostile API process cannot weaken the sandbox of its successor, and the measurement does not flatter. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import promises from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { type Confinement, type LaunchPlan, spawnConfined } from '../../../src/base/processes/confinement.ts';
import { landlockAbi } from '../../../src/base/processes/landlock.ts';
import { openRules } from '../../../src/base/processes/ruleset.ts';
import { requirePrograms } from '../../support/programs.ts';

await requirePrograms('script');

const skip = landlockAbi() === 0 && 'this system has no Landlock';
const folder = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'lockholm-sandbox-')));
after(() => fs.rmSync(folder, { recursive: true }));
const path = (...names: readonly string[]) => join(folder, ...names);

// As in the compose file, the seal is mounted beside a file that the API process reads.
for (const name of ['secrets', 'data']) fs.mkdirSync(path(name));
for (const name of ['seal', 'password']) fs.writeFileSync(path('secrets', name), '');
const plan: LaunchPlan = {
  needs: [
    { setting: 'store-password-file', path: path('secrets', 'password'), access: 'file' },
    { setting: 'data', path: path('data'), access: 'write' },
  ],
  secrets: [path('secrets', 'seal')],
  trusted: [path('data', 'missing', 'state')],
};

/** Returns the paths with a rule, if each attempt to resolve the seal's path ends like `attempt`. */
async function grantedIf(t: TestContext, attempt: () => Promise<never>): Promise<readonly string[]> {
  const { realpath } = promises;
  const { mock } = t.mock.method(promises, 'realpath', (name: string) =>
    name === path('secrets', 'seal') ? attempt() : realpath(name),
  );
  syncBuiltinESMExports();
  const { rules } = await openRules(plan);
  mock.restore();
  syncBuiltinESMExports();
  const paths = rules.map(({ fd }) => fs.readlinkSync(`/proc/self/fd/${fd}`));
  for (const { fd } of rules) fs.closeSync(fd);
  return paths.filter((each) => each.startsWith(folder));
}

const withoutFolderOfSeal = [path('secrets', 'password'), path('data')];

test('the folder of a seal gets no rule if the API process has closed it', { skip }, async (t) => {
  // Root ignores modes, so the refusal is simulated.
  const refuse = () => Promise.reject(Object.assign(new Error('denied'), { code: 'EACCES' }));
  assert.deepEqual(await grantedIf(t, refuse), withoutFolderOfSeal);
});

test('the folder of a seal gets no rule if the API process delays the search', { skip }, async (t) => {
  assert.deepEqual(await grantedIf(t, () => new Promise(() => undefined)), withoutFolderOfSeal);
});

/** Starts a program that reports what its launcher has measured. */
async function measure(): Promise<Confinement> {
  const code = 'process.send(JSON.parse(process.env.LOCKHOLM_CONFINEMENT), () => process.exit())';
  const child = spawnConfined(plan, { flags: [], argv: ['--eval', code], env: {}, stdout: 'ignore' });
  return (await once(child, 'message'))[0];
}

test('a SIGSYS that is sent to every launcher does not turn the sandbox off', { skip }, async () => {
  fs.writeFileSync(path('killed.js'), 'process.kill(process.pid, "SIGSYS")');
  const program = { flags: [], argv: [], env: {}, stdout: 'ignore' } as const;
  await once(spawnConfined(plan, program, path('killed.js')), 'exit');
  assert.notEqual((await measure()).abi, 0);
});

test('a file counts as writable if the API process can create its folder', { skip }, async () => {
  assert.deepEqual((await measure()).writable, plan.trusted);
});

test('a confined program gets no terminal, and its output still appears there', { skip }, () => {
  const module = import.meta.resolve('../../../src/base/processes/confinement.ts');
  const argv = ['--eval', 'console.error("terminals:", [0, 1, 2].filter((fd) => tty.isatty(fd)).length)'];
  const call = JSON.stringify([plan, { flags: [], argv, env: {}, stdout: 'inherit' }]);
  fs.writeFileSync(path('parent.mjs'), `(await import('${module}')).spawnConfined(...${call});`);
  const args = ['-qc', `'${process.execPath}' parent.mjs`, '/dev/null'];
  const { stdout } = spawnSync('script', args, { cwd: folder, encoding: 'utf8' });
  assert.match(stdout, /terminals: 0/);
});
