import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';

const folder = mkdtempSync(join(tmpdir(), 'lockholm-programs-'));
after(() => rmSync(folder, { recursive: true }));
writeFileSync(join(folder, 'unshare'), '', { mode: 0o755 });

/** Runs a test file that needs `program`, on a PATH that has only `unshare`. */
function runFileNeeding(program: string, env: object = {}) {
  const file = join(folder, 'needs.mjs');
  writeFileSync(
    file,
    `import { requirePrograms } from ${JSON.stringify(import.meta.resolve('../support/programs.ts'))};
     await requirePrograms('${program}');
     console.log('the rest ran');`,
  );
  return spawnSync(process.execPath, ['--test', file], { env: { PATH: folder, ...env }, encoding: 'utf8' });
}

test('a test file runs if its programs are on the PATH', () => {
  const { status, stdout } = runFileNeeding('unshare');
  assert.equal(status, 0);
  assert.match(stdout, /the rest ran/);
});

test('a test file is skipped with the install command if a program is missing', () => {
  const { status, stdout } = runFileNeeding('prlimit');
  assert.equal(status, 0, stdout);
  assert.match(stdout, /needs prlimit: apt-get install util-linux.*skipped 1/s);
  assert.doesNotMatch(stdout, /the rest ran/);
});

test('a missing program is a failure in CI', () => {
  const { status, stdout } = runFileNeeding('prlimit', { TEST_REQUIRE_PROGRAMS: '1' });
  assert.equal(status, 1);
  assert.match(stdout, /needs prlimit/);
});
