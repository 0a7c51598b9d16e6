/** Runs a program of children/ with a small file system of its own, which goes when it ends. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';

const mounted = 'mount -t tmpfs -o size="$3"m,mode=700 none "$1" && exec "$0" "$2" "$1"';

/** The JSON that it prints. Undefined, and the test skipped, where none can be mounted. */
export function runOnSmallDisk(t: TestContext, child: string, { mebibytes = 24, timeout = 600_000 } = {}) {
  const disk = mkdtempSync(join(tmpdir(), 'lockholm-chaos-'));
  t.after(() => rmdirSync(disk));
  const program = join(import.meta.dirname, 'children', child);
  const args = ['-rm', 'sh', '-c', mounted, process.execPath, disk, program, String(mebibytes)];
  const { status, stdout, stderr, error } = spawnSync('unshare', args, {
    encoding: 'utf8',
    timeout,
  });
  // Only a missing `unshare` is a reason to skip the test. A timeout fails it.
  if (error && !('code' in error && error.code === 'ENOENT')) throw error;
  if (error || (stdout === '' && /unshare|mount/i.test(stderr))) {
    t.skip('no user namespace to mount a small file system in');
    return undefined;
  }
  assert.equal(status, 0, stderr);
  return JSON.parse(stdout);
}
