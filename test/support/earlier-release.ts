/** The package of version 0.5.0, built from its commit by its own command, for the tests of an upgrade. */
import { execFile, spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, globSync, mkdirSync, mkdtempDisposableSync, renameSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';

export const EARLIER_COMMIT = '65b0df3d';

const execute = promisify(execFile);
const root = join(import.meta.dirname, '..', '..');

/**
 * Returns the reason to skip a test in a shallow clone or a source archive, or false if git has the commit.
 */
export const skipWithoutEarlierCommit = (): string | false =>
  spawnSync('git', ['-C', root, 'cat-file', '-e', EARLIER_COMMIT]).status !== 0 &&
  `needs commit ${EARLIER_COMMIT}: git fetch --unshallow`;

/** Returns the path of that package with Node. The first call builds it, which takes minutes. */
export async function earlierPackage(): Promise<string> {
  const path = join(root, 'test', '.cache', `package-${EARLIER_COMMIT}`, 'lockholm.tgz');
  if (existsSync(path)) return path;
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-earlier-'));
  const options = { cwd: folder.path, maxBuffer: 1 << 26 };
  await execute('git', ['-C', root, 'archive', '--output', join(folder.path, 'files.tar'), EARLIER_COMMIT]);
  await execute('tar', ['-xf', 'files.tar'], options);
  await execute('npm', ['run', 'package', '--', '--compression', '0'], options);
  const [built = ''] = globSync('release/lockholm-*-linux-*.tgz', options);
  mkdirSync(dirname(path), { recursive: true });
  copyFileSync(join(folder.path, built), `${path}.part`);
  renameSync(`${path}.part`, path);
  return path;
}
