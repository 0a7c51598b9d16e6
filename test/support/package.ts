/** The package of this clone, for tests that install it. */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';

const execute = promisify(execFile);
const root = join(import.meta.dirname, '..', '..');

/** Returns a hash of the clone's files, except its tests and what git ignores. */
async function hashSources(): Promise<string> {
  const list = ['ls-files', '-z', '--cached', '--others', '--exclude-standard', '--', ':!test'];
  const { stdout } = await execute('git', list, { cwd: root, maxBuffer: 1 << 26 });
  const hash = createHash('sha256');
  for (const file of stdout.split('\0').filter((name) => name !== '' && existsSync(join(root, name))))
    hash.update(`${file}\0`).update(readFileSync(join(root, file)));
  return hash.digest('hex');
}

/**
 * Returns the path of the package with Node that `npm run package` writes, such as
 * `lockholm-1.2.3-linux-x64.tgz`. The other files for this architecture are beside it, with the Debian
 * package if `hasDebian` is set. They are built again only if the clone's files have changed.
 */
export async function builtPackage({ hasDebian = false } = {}): Promise<string> {
  const folder = join(root, hasDebian ? 'dist.package-debian' : 'dist.package');
  const stamp = join(folder, '.sources');
  const sources = await hashSources();
  if (!existsSync(stamp) || readFileSync(stamp, 'utf8') !== sources) {
    rmSync(folder, { recursive: true, force: true });
    await execute(process.execPath, [
      join(root, 'tools/release/package.ts'),
      `--arch=${process.arch}`,
      ...(hasDebian ? [] : ['--no-deb']),
      '--out',
      folder,
      '--compression',
      '0',
    ]);
    writeFileSync(stamp, sources);
  }
  const [name = ''] = globSync('lockholm-*-linux-*.tgz', { cwd: folder });
  return join(folder, name);
}
