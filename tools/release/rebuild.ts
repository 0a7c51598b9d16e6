/**
 * node tools/release/rebuild.ts KIND: builds the current sources for tools/bootstrap/program.mjs, and removes
 * old builds. If the sources change meanwhile, it discards the result, and its caller tries again.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { API_PROCESS_MODULES, buildFolder, type Kind, listInputs } from '../bootstrap/program.mjs';
import { inRoot, main, root } from '../bootstrap/project.mjs';
import { build } from './build.ts';

/** How long to wait for another process's build. */
const LOCK_WAIT_MS = 300_000;
/** So many builds of a kind stay even if they are unused, for a return to the previous branch. */
const KEPT_BUILDS = 3;
const UNFINISHED = 'dist.unfinished-';

/** SQLite's lock on a file ends with the process, however that ends. */
function lockBuilds(): Disposable {
  const lock = new DatabaseSync(inRoot('dist.lock'), { timeout: LOCK_WAIT_MS });
  lock.exec('BEGIN EXCLUSIVE');
  return lock;
}

/** Unlike a hash, these times also reveal an edit that was undone, as by `git stash` and `git stash pop`. */
const changeTimes = (kind: Kind): string =>
  listInputs(kind)
    .map((path) => statSync(inRoot(path), { bigint: true, throwIfNoEntry: false })?.ctimeNs)
    .join();

/** Without this, a power cut could leave empty files under the name of a complete build. */
async function syncTree(folder: string): Promise<void> {
  const paths = ['.', ...readdirSync(folder, { recursive: true, encoding: 'utf8' })].values();
  const syncRest = async () => {
    for (const path of paths) {
      await using file = await open(join(folder, path));
      await file.sync();
    }
  };
  await Promise.all([syncRest(), syncRest(), syncRest(), syncRest()]);
}

/** Returns the command lines of all processes, as one text. */
function readCommandLines(): string {
  if (!existsSync('/proc/self/cmdline'))
    return execFileSync('ps', ['-axww', '-o', 'command='], { encoding: 'utf8', maxBuffer: Infinity });
  const read = (pid: string) => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'utf8');
    } catch {
      return ''; // The process has exited.
    }
  };
  return readdirSync('/proc')
    .filter((name) => /^[0-9]+$/.test(name))
    .map(read)
    .join('\n');
}

const foldersNamed = (prefix: string) => readdirSync(root).filter((name) => name.startsWith(prefix));

/** A server loads parts of its build for as long as it runs, so a build stays while a process names it. */
function removeOldBuilds(kind: Kind): void {
  const builtAt = (name: string) => statSync(inRoot(name)).mtimeMs;
  const newestFirst = foldersNamed(`dist.${kind}-`).sort((a, b) => builtAt(b) - builtAt(a));
  const commands = readCommandLines();
  // The rename comes first, so that an interruption leaves no partial build under a valid name.
  for (const name of newestFirst.slice(KEPT_BUILDS - 1))
    if (!commands.includes(name)) renameSync(inRoot(name), inRoot(UNFINISHED + name));
  for (const name of foldersNamed(UNFINISHED)) rmSync(inRoot(name), { recursive: true, force: true });
}

await main(async () => {
  const kind = process.argv[2] as Kind;
  // A service's user must be able to read the build, and only its owner to change it.
  process.umask(0o022);
  using _lock = lockBuilds();
  const before = changeTimes(kind);
  const folder = buildFolder(kind);
  if (existsSync(join(folder, 'main.js'))) return;
  removeOldBuilds(kind);
  const made = inRoot(`${UNFINISHED}${process.pid}`);
  await build(made, API_PROCESS_MODULES[kind] && inRoot(API_PROCESS_MODULES[kind]));
  await syncTree(made);
  if (changeTimes(kind) !== before) return;
  rmSync(folder, { recursive: true, force: true });
  renameSync(made, folder);
  // The cache is keyed by paths, so this comes last. If it is interrupted, the API process only starts more
  // slowly.
  execFileSync(process.execPath, ['--disable-sigusr1', inRoot('tools/release/precompile.ts'), folder]);
});
