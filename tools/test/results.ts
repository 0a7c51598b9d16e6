/**
 * The results of a run, as a file with one line for each test file: seconds, `pass` or `fail`, and the path,
 * separated by tabs. A line is added as soon as its file ends, so an interrupted run keeps its results. When
 * the run ends, the numbers of its tests are saved in a second file.
 */
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';

export interface Result {
  /** The path of a test file, or the name of a check. */
  readonly name: string;
  readonly seconds: number;
  readonly hasPassed: boolean;
}

/** Numbers of single tests, as in the summary of Node's test runner. */
export interface Counts {
  readonly tests: number;
  readonly passed: number;
  readonly skipped: number;
}

export function appendResult(resultsFile: string, { name, seconds, hasPassed }: Result): void {
  appendFileSync(resultsFile, `${seconds.toFixed(1)}\t${hasPassed ? 'pass' : 'fail'}\t${name}\n`);
}

/** Returns no results if the run has not begun. */
export function readResults(resultsFile: string): readonly Result[] {
  const lines = existsSync(resultsFile) ? readFileSync(resultsFile, 'utf8').split('\n') : [];
  return lines.filter(Boolean).map((line) => {
    const [seconds, outcome, name = ''] = line.split('\t');
    return { name, seconds: Number(seconds), hasPassed: outcome === 'pass' };
  });
}

const countsFile = (resultsFile: string) => `${resultsFile}.counts`;

export function saveCounts(resultsFile: string, { tests, passed, skipped }: Counts): void {
  writeFileSync(countsFile(resultsFile), JSON.stringify({ tests, passed, skipped }));
}

/** Returns undefined if the run has not ended. */
export function readCounts(resultsFile: string): Counts | undefined {
  const file = countsFile(resultsFile);
  return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : undefined;
}
