/** The package of the previous release, from which the upgrade tests start. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdtempDisposable, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

export const PREVIOUS_VERSION = '0.9.0';
const PREVIOUS_COMMIT = '6ffcc33b045f47d80fed021a188f5b96f3dee60a';

const execute = promisify(execFile);
const root = join(import.meta.dirname, '..', '..');

/**
 * Returns the path of the previous release's package with Node. Its Debian package is beside it. The first
 * call builds both from that release's commit, with its own tools and dependencies, so it needs the git
 * history, npm's registry and `dpkg-deb`.
 */
export async function previousPackage(): Promise<string> {
  const folder = join(root, 'test', '.cache', `release-${PREVIOUS_VERSION}`);
  const tarball = join(folder, `lockholm-${PREVIOUS_VERSION}-linux-${process.arch}.tgz`);
  if (existsSync(folder)) return tarball;
  await using clone = await mkdtempDisposable(join(tmpdir(), 'lockholm-previous-'));
  await execute('git', ['clone', '--quiet', '--shared', '--no-checkout', root, clone.path]);
  await execute('git', ['checkout', '--quiet', PREVIOUS_COMMIT], { cwd: clone.path });
  const partial = `${folder}.${process.pid}`;
  const options = ['--arch', process.arch, '--compression', '0', '--out', partial];
  try {
    await execute('npm', ['run', 'package', '--', ...options], { cwd: clone.path });
    if (!existsSync(folder)) await rename(partial, folder);
  } finally {
    await rm(partial, { recursive: true, force: true });
  }
  return tarball;
}
