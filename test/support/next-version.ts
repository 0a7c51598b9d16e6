/**
 * A next version of Lockholm, which only the tests define. It is the current program with a higher version
 * number and one more migration. The upgrade tests use it to cover a change of the schema.
 */
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempDisposableSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { lockholmVersion } from '../../src/base/files/version.ts';
import { newestSchema } from '../../src/platform/database/sqlite/migrate.ts';
import { shareModules } from '../../tools/imports/share-modules.ts';
import { lockholmMain, programEnvironment } from './environment.ts';
import { builtPackage } from './package.ts';

const root = join(import.meta.dirname, '..', '..');
const [major, minor] = lockholmVersion().split('.').map(Number);

export const NEXT_VERSION = `${major}.${Number(minor) + 1}.0`;

const MIGRATIONS = {
  sqlite: 'CREATE TABLE added (value INTEGER) STRICT',
  postgres: 'CREATE TABLE lockholm.added ()',
};

/** Turns a copy of the program into the next version. `program` is its `src/` or `dist/`. */
function makeNextVersion(program: string): void {
  const manifest = join(program, '..', 'package.json');
  const members = JSON.parse(readFileSync(manifest, 'utf8'));
  writeFileSync(manifest, JSON.stringify({ ...members, version: NEXT_VERSION }, null, 2));
  const file = `${String(newestSchema() + 1).padStart(4, '0')}-test.sql`;
  for (const [store, sql] of Object.entries(MIGRATIONS))
    writeFileSync(join(program, 'platform/database', store, 'migrations', file), sql);
}

/** Writes the next version of the tested program into the new folder `folder`, and returns its main file. */
export function writeNextProgram(folder: string): string {
  const program = join(folder, lockholmMain.endsWith('.ts') ? 'src' : 'dist');
  mkdirSync(folder);
  // Other tests are writing to the compile cache.
  const filter = (path: string) => path !== programEnvironment.NODE_COMPILE_CACHE;
  cpSync(realpathSync(dirname(lockholmMain)), program, { recursive: true, filter });
  cpSync(join(root, 'package.json'), join(folder, 'package.json'));
  shareModules(folder);
  makeNextVersion(program);
  return join(program, basename(lockholmMain));
}

/** Returns the bytes of the next version's package with Node, which is made from that of this clone. */
export async function nextPackage(): Promise<Buffer> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-next-'));
  const tar = (...args: readonly string[]) => promisify(execFile)('tar', args, { cwd: folder.path });
  mkdirSync(join(folder.path, 'package'), { mode: 0o755 });
  await tar('-xzpf', await builtPackage(), '--strip-components=1', '-C', 'package');
  makeNextVersion(join(folder.path, 'package', 'dist'));
  await tar('-cf', 'next.tgz', '--use-compress-program=gzip -1', '--owner=0', '--group=0', 'package');
  return readFileSync(join(folder.path, 'next.tgz'));
}
