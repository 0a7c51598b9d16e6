/**
 * npm run console: installs the console's dependencies and builds it into console/dist/, unless that is up to
 * date.
 */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { ensurePackageInstalled, ensureProgramInstalled, hasDevelopmentTools, hasStamp } from './install.mjs';
import { Failure, inRoot, main, pinnedNode, run } from './project.mjs';

/** @param {string[]} parts */
const inConsole = (...parts) => inRoot('console', ...parts);
export const consoleFiles = inConsole('dist');

/**
 * @param {string} folder
 * @returns {string[]}
 */
const filesIn = (folder) =>
  readdirSync(folder, { withFileTypes: true }).flatMap((entry) =>
    entry.isDirectory() ? filesIn(join(folder, entry.name)) : [join(folder, entry.name)],
  );

/** @param {string[]} files */
const digestOf = (files) =>
  files.reduce((hash, file) => hash.update(readFileSync(file)), createHash('sha256')).digest('hex');

/** The console imports the shapes and helpers of src/base/, src/custody-rules/ and the guides. */
const sourceDigest = () =>
  digestOf([
    ...['package-lock.json', 'index.html', 'vite.config.js'].map((name) => inConsole(name)),
    ...filesIn(inConsole('src')).sort(),
    ...filesIn(inRoot('src/base')).sort(),
    ...filesIn(inRoot('src/custody-rules')).sort(),
    ...filesIn(inRoot('docs'))
      .filter((file) => !file.startsWith(inRoot('docs/internals')))
      .sort(),
    inRoot('SECURITY.md'),
  ]);

const isConsoleBuilt = () => hasStamp(join(consoleFiles, '.sources'), sourceDigest());

export const ensureConsoleInstalled = () => ensurePackageInstalled('console');

/** The build is moved into place when it is complete, so that a running server never reads a part of it. */
export async function ensureConsoleBuilt() {
  if (isConsoleBuilt()) return;
  await ensureConsoleInstalled();
  const digest = sourceDigest();
  const made = `${consoleFiles}.${process.pid}`;
  const vite = inConsole('node_modules', 'vite', 'bin', 'vite.js');
  const { code, output } = await run(pinnedNode, [vite, 'build', inConsole(), '--outDir', made], {
    capture: true,
    // With another value in the builder's environment, Vite would bundle React's development build.
    env: { NODE_ENV: 'production' },
  });
  if (code !== 0) throw new Failure(`The console could not be built:\n${output}`);
  writeFileSync(join(made, '.sources'), digest);
  rmSync(consoleFiles, { recursive: true, force: true });
  renameSync(made, consoleFiles);
  // The console's libraries take 210 MB, and a clone that only serves does not need them again.
  if (!hasDevelopmentTools()) rmSync(inConsole('node_modules'), { recursive: true, force: true });
}

/**
 * Builds the console in the background once `program` reports that it serves it. A failure does not affect
 * `program`.
 * @param {import('node:child_process').ChildProcess} program
 */
export function buildConsoleWhenServed(program) {
  program.once('message', () => {
    if (isConsoleBuilt()) return;
    // On a terminal, the server's instructions mention the build, and must stay the last lines.
    const showsProgress = !process.stdout.isTTY;
    if (showsProgress)
      console.log('The API is ready. The console opens once it is built, in about a minute ...');
    const build = spawn(pinnedNode, [inRoot('tools/bootstrap/console.mjs')], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      detached: true,
    });
    build.on('exit', (code) => {
      if (code !== 0) console.log('The API works without the console. To try again: npm run console');
      else if (showsProgress) console.log('The console is built.');
    });
  });
}

/**
 * Kills the process group of a background build when its parent has ended, for whatever reason. SIGTERM would
 * not do, because npm catches that signal. An unfinished installation has no stamp, and is repeated.
 */
function stopWithParent() {
  const stop = () => process.kill(-process.pid, 'SIGKILL');
  if (!process.connected) stop();
  process.on('disconnect', stop);
  process.channel?.unref();
}

if (process.argv[1] && import.meta.url === pathToFileURL(process.argv[1]).href) {
  if (process.send !== undefined) stopWithParent();
  await main(async () => {
    if (!existsSync(pinnedNode)) await ensureProgramInstalled();
    await ensureConsoleBuilt();
  });
}
