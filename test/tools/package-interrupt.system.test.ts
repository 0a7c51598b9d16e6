import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { inRoot } from '../../tools/bootstrap/project.mjs';

// Subjects: tools/release/

test('Ctrl-C during npm run package leaves no temporary folder', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-interrupt-'));
  const leftovers = () => globSync('lockholm-*', { cwd: folder.path });
  const args = [inRoot('tools/release/package.ts'), '--no-deb', '--out', join(folder.path, 'out')];
  const env = { ...process.env, TMPDIR: folder.path };
  const child = spawn(process.execPath, args, {
    env,
    detached: true,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const exit = once(child, 'exit');
  while (leftovers().length === 0) {
    assert.equal(child.exitCode ?? child.signalCode, null);
    await setTimeout(20);
  }
  // A terminal signals the whole process group.
  process.kill(-(child.pid ?? assert.fail()), 'SIGINT');
  const [code] = await exit;
  assert.deepEqual(leftovers(), []);
  assert.equal(code, 130);
});
