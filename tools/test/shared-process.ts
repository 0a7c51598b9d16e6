/**
 * node tools/test/shared-process.ts FILE...: runs test files one after another, each as a suite that is named
 * after the file. It stops after the first file that fails, because a failed test may not have cleaned up.
 *
 * The modules of src/ and of libraries load once. Each file gets new instances of all other modules, because
 * test helpers keep state and register hooks when they load.
 */
import { flushCompileCache, registerHooks } from 'node:module';
import { after, afterEach, mock, type SuiteContext, suite } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { assertNoOpenHandles, assertRealClock, watchProcessState } from './process-state.ts';

const ROOT = new URL('../../', import.meta.url).href;
const LOADED_ONCE = [
  'src/',
  'node_modules/',
  'tools/test/built-program-file.ts',
  // It wraps methods of src/, and must not wrap them twice.
  'test/support/check-bounds.ts',
  // These keep what is expensive to create for the files that follow.
  'test/architecture/source.ts',
  'test/support/store-threads.ts',
].map((path) => ROOT + path);
/** How long a process may stay alive after a failure, to send its report. */
const EXIT_DELAY_MS = 2000;

let currentFile = '';
/** The test files that have imported each module. */
const importers = new Map<string, Set<string>>();

/** Instances are numbered per module, so that their URLs recur and are found in Node's compile cache. */
function instanceUrl(url: string): string {
  const files = (importers.get(url) ?? new Set<string>()).add(currentFile);
  importers.set(url, files);
  return files.size === 1 ? url : `${url}?${files.size}`;
}

registerHooks({
  resolve(specifier, context, nextResolve) {
    const resolved = nextResolve(specifier, context);
    const { url } = resolved;
    const isPerFile = url.startsWith(ROOT) && !LOADED_ONCE.some((prefix) => url.startsWith(prefix));
    return isPerFile ? { ...resolved, url: instanceUrl(url) } : resolved;
  },
});

/** Resolves with whether the file has passed. */
async function runFile(file: string): Promise<boolean> {
  const assertUnchanged = watchProcessState();
  const handles = process.getActiveResourcesInfo();
  let context: SuiteContext | undefined;
  currentFile = file;
  await suite(file, async (own) => {
    context = own;
    afterEach(assertRealClock);
    await import(pathToFileURL(file).href);
    // This is registered last, so that it runs after the file's own cleanup.
    after(async () => {
      await assertNoOpenHandles(handles);
      mock.reset();
      assertUnchanged();
    });
  });
  return context?.passed === true;
}

/** If the next file ended the process before this report was sent, the wrong file would be blamed. */
async function flushReport(): Promise<void> {
  do {
    await new Promise((resolve) => process.stdout.write('', resolve));
    await nextTurn();
  } while (process.stdout.writableLength > 0);
}

// Each instance of a helper may add a listener for `exit`.
process.setMaxListeners(0);
// Node opens these on first use, which would look like a leaked handle.
void [process.stdin, process.stdout, process.stderr];
// node:test ends the run once the event loop is empty, even if a test is waiting for an unreferenced timer.
const keepAlive = setInterval(() => undefined, 60_000);
for (const file of process.argv.splice(2)) {
  const hasPassed = await runFile(file);
  await flushReport();
  if (!hasPassed) {
    setTimeout(() => process.exit(1), EXIT_DELAY_MS).unref();
    break;
  }
  // In a fresh clone, other processes can then use what this one has compiled.
  flushCompileCache();
}
clearInterval(keepAlive);
