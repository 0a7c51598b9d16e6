/**
 * Runs direct-io.test.ts on other file systems. Whether they have direct I/O depends on the kernel, except
 * for ramfs, which refuses it. Each mount has its own namespaces, so it ends with the test.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { skipWithout } from '../../support/programs.ts';

// Subjects: src/base/files/direct-io.ts test/base/files/direct-io.test.ts
const NAMESPACES = ['--map-root-user', '--mount', '--pid', '--kill-child', '--mount-proc'];
const TESTS = join(import.meta.dirname, 'direct-io.test.ts');

for (const [name, mount, ...programs] of [
  ['ramfs', 'mount -t ramfs none mounted'],
  ['tmpfs', 'mount -t tmpfs none mounted'],
  ['overlayfs', 'mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work none mounted'],
  ['FUSE', 'bindfs --no-allow-other lower mounted', 'bindfs'],
] as const)
  test(`large files are written and read on ${name}`, { skip: skipWithout('unshare', ...programs) }, (t) => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-mount-'));
    // The layers are on a tmpfs, because the temporary folder may itself be an overlay.
    const script = `
      mount -t tmpfs none "$2"
      cd "$2"
      mkdir lower upper work mounted
      ${mount}
      echo mounted
      TMPDIR="$2/mounted" "$0" --test-reporter=tap "$1"`;
    const args = [...NAMESPACES, 'sh', '-ec', script, process.execPath, TESTS, folder.path];
    const env = { PATH: process.env.PATH };
    const { status, stdout, stderr } = spawnSync('unshare', args, { encoding: 'utf8', env });
    if (!stdout.startsWith('mounted')) return t.skip(`cannot mount ${name}: ${stderr.trim()}`);
    assert.equal(status, 0, stdout + stderr);
    assert.match(stdout, /^# pass [1-9]/m);
  });
