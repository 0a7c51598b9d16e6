/**
 * The part of `npm test` that needs the pinned Node: it selects the files, builds the program, and runs them.
 */
import { existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { ensureConsoleBuilt } from '../bootstrap/console.mjs';
import { ensureBuilt } from '../bootstrap/program.mjs';
import { Failure, inRoot, main, pinnedNode, run } from '../bootstrap/project.mjs';
import { withTestClients } from './clients.ts';

/** The timeout per test, far longer than any working test takes. */
const TIMEOUT_MS = 900_000;
/** Tests that start servers wait for disks and processes half of their time. */
const concurrency = 2 * availableParallelism();
/** The only programs beside Node that the first tier can start. POSIX requires them of every system. */
const POSIX_PROGRAMS = ['sh', 'chmod', 'mkfifo', 'ps'];

const isSystemTest = (file: string) => file.endsWith('.system.test.ts');
const isPlatformTest = (file: string) => file.endsWith('.platform.test.ts');
/** A test names the programs that it needs: test/support/programs.ts. */
const needsPython = (file: string) => readFileSync(file, 'utf8').includes("'python-clients'");
const TIERS = ['--system', '--platforms'];

function findFiles(pattern: string) {
  const files = globSync(pattern).sort();
  if (files.length === 0) throw new Failure(`No test file matches ${pattern}.`);
  return files;
}

/** Returns the files to run, a name for the selection, and a note on what it leaves out. */
function select(args: readonly string[]) {
  const patterns = args.filter((arg) => !arg.startsWith('--'));
  if (patterns.length > 0) return { name: 'named', files: patterns.flatMap(findFiles), note: '' };
  const all = findFiles('test/**/*.test.ts');
  const system = all.filter(isSystemTest);
  if (args.includes('--system')) return { name: 'system', files: system, note: '' };
  if (args.includes('--platforms')) return { name: 'platforms', files: all.filter(isPlatformTest), note: '' };
  const note = `Left out: ${system.length} files that are slow or need other programs. Run them with: npm run test:system\nAlso left out: the image, the chart and the units. Run them with: npm run test:platforms\n\n`;
  return { name: 'test', files: all.filter((file) => !isSystemTest(file) && !isPlatformTest(file)), note };
}

/** Calls `body` with a PATH on which a test that needs another program fails, even if this machine has it. */
async function withOnlyNode<T>(body: (env: NodeJS.ProcessEnv) => Promise<T>) {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-path-'));
  try {
    symlinkSync(pinnedNode, join(folder, 'node'));
    for (const name of POSIX_PROGRAMS) {
      const found = process.env.PATH?.split(delimiter).find((each) => existsSync(join(each, name)));
      if (found !== undefined) symlinkSync(join(found, name), join(folder, name));
    }
    return await body({ PATH: folder });
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function withProgramsOf<T>(files: readonly string[], body: (env?: NodeJS.ProcessEnv) => Promise<T>) {
  if (!files.some((file) => isSystemTest(file) || isPlatformTest(file))) return withOnlyNode(body);
  return files.some((file) => isPlatformTest(file) || needsPython(file)) ? withTestClients(body) : body();
}

await main(async () => {
  const args = process.argv.slice(2);
  const { name, files, note } = select(args);
  const options = [
    '--test',
    // Each test of a platform runs whole machines or a cluster, and they share one build of the package.
    `--test-concurrency=${files.some(isPlatformTest) ? 1 : concurrency}`,
    '--test-reporter=./tools/test/reporter.ts',
    `--test-timeout=${TIMEOUT_MS}`,
    ...args.filter((arg) => arg.startsWith('--') && !TIERS.includes(arg)),
  ];
  if (files.some((file) => isSystemTest(file) && file.includes('test/console/'))) await ensureConsoleBuilt();
  // Some system tests run bin/lockholm, and should not wait for its build.
  if (name === 'system') await ensureBuilt('clone');
  const cache = inRoot('test', '.cache');
  mkdirSync(cache, { recursive: true });
  const env = {
    TESTED_PROGRAM: await ensureBuilt('test'),
    TEST_RESULTS: join(cache, `results-${name}.tsv`),
    TEST_NOTE: note,
    TEST_FILES: name === 'named' ? '' : String(files.length),
  };
  const runTests = (more?: NodeJS.ProcessEnv) =>
    run(pinnedNode, [...options, ...files], { env: { ...env, ...more } });
  process.exitCode = (await withProgramsOf(files, runTests)).code;
});
