/** The stored coverage of each test file. Hashes show whether the test or the source has changed since. */
import { existsSync, globSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { inRoot } from '../bootstrap/project.mjs';
import { selectReached, type Totals } from './counts.ts';
import type { TestRun } from './run.ts';
import { hashOf, pointsOf } from './source.ts';

export interface Result extends Omit<TestRun, 'output'> {
  /** The path of the test file. */
  readonly test: string;
  readonly hash: string;
  /** For the path of each source file that the test used: its hash, and the indexes of the points reached. */
  readonly sources: Readonly<Record<string, { readonly hash: string; readonly points: readonly number[] }>>;
}

const resultFile = (test: string) => inRoot('coverage', 'results', `${test}.json`);

/** Architecture tests check the source's text, and the others run only a copy or a package of the project. */
const UNMEASURED = [
  'test/architecture/*',
  'test/system/platforms/*',
  'test/system/docs/new-service.system.test.ts',
  'test/system/docs/recipes.system.test.ts',
];

/** Returns the files of both tiers. */
export const listTests = () => globSync('test/**/*.test.ts', { exclude: UNMEASURED }).sort();

/** Stores the outcome of a test file and the points that it reached. */
export function writeResult(test: string, { outcome, seconds, output }: TestRun, totals: Totals) {
  const sources = Object.fromEntries(
    [...totals].map(([path, counts]) => [
      path,
      { hash: hashOf(path), points: selectReached(pointsOf(path), counts) },
    ]),
  );
  const file = resultFile(test);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file.replace(/json$/, 'log'), output);
  writeFileSync(`${file}.part`, JSON.stringify({ test, hash: hashOf(test), outcome, seconds, sources }));
  renameSync(`${file}.part`, file);
}

/** Returns the results of the test files that have one. */
export const readResults = (): Result[] =>
  listTests()
    .map(resultFile)
    .filter((file) => existsSync(file))
    .map((file) => JSON.parse(readFileSync(file, 'utf8')));

/** Returns whether the test file and all source that it reached are unchanged. */
export const isCurrent = ({ test, hash, sources }: Result) =>
  hash === hashOf(test) && Object.entries(sources).every(([path, source]) => source.hash === hashOf(path));

/** Describes how complete the results are. */
export function describeResults(results: readonly Result[]) {
  const failed = results.filter(({ outcome }) => outcome !== 'passed').length;
  const stale = results.filter((result) => !isCurrent(result)).length;
  return `Coverage of ${results.length} of ${listTests().length} test files; ${failed} failed, ${stale} out of date.`;
}
