/** The parts of `npm run package`, on small inputs. packages.platform.test.ts installs the real packages. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { writeDebianPackage } from '../../tools/release/debian.ts';
import { unpackVerified } from '../../tools/release/locked-node.ts';
import { requirePrograms } from '../support/programs.ts';

await requirePrograms('dpkg-deb', 'tar');

test("a Debian package does not depend on the builder's folder, umask or clock", async (t) => {
  using work = mkdtempDisposableSync(join(tmpdir(), 'lockholm-packages-'));
  const original = process.umask(0);
  t.after(() => process.umask(original));
  const build = async (umask: number) => {
    process.umask(umask);
    const folder = join(work.path, String(umask));
    mkdirSync(folder);
    writeFileSync(join(folder, 'LICENSE'), 'text');
    await writeDebianPackage({ folder, version: '1.2.0', arch: 'arm64' }, `${folder}.deb`, '6');
    return `${folder}.deb`;
  };
  const deb = await build(0o077);
  assert.deepEqual(readFileSync(await build(0o002)), readFileSync(deb));
  for (const line of execFileSync('dpkg-deb', ['--contents', deb], { encoding: 'utf8' }).trim().split('\n'))
    assert.match(line, /^(?:drwxr-xr-x|-rw-r--r--|lrwxrwxrwx) root\/root +\d+ 1985-/);
});

test('a downloaded Node is unpacked only if it matches the lock file', () => {
  using work = mkdtempDisposableSync(join(tmpdir(), 'lockholm-packages-'));
  execFileSync('sh', ['-ec', 'mkdir top; touch top/node; tar -czf node.tgz top'], { cwd: work.path });
  const [archive, folder] = [join(work.path, 'node.tgz'), join(work.path, 'unpacked')];
  const integrityOf = (content: Buffer | string) => `sha512-${hash('sha512', content, 'base64')}`;
  assert.throws(() => unpackVerified(archive, integrityOf('other'), folder), /does not match/);
  assert.ok(!existsSync(folder));
  unpackVerified(archive, integrityOf(readFileSync(archive)), folder);
  assert.ok(existsSync(join(folder, 'node')));
});
