/**
 * Node's `spec` reporter, with the slowest files and $TEST_NOTE before the summary. Whenever a test file
 * ends, it adds a line to the file $TEST_RESULTS: seconds, `pass` or `fail`, and the path, separated by tabs.
 *
 * For a whole tier, $TEST_FILES is the number of files. Lines of progress then replace the tests that pass.
 */
import { appendFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { Readable } from 'node:stream';
import { spec, type TestEvent } from 'node:test/reporters';

const { TEST_RESULTS = '', TEST_NOTE = '', TEST_FILES = '' } = process.env;
const SLOWEST = 10;
const FILES_PER_PROGRESS_LINE = 10;

const text = (message: string) => ({ type: 'test:stdout', data: { message } });

interface FileResult {
  readonly seconds: number;
  readonly file: string;
  readonly passed: boolean;
}

function listSlowest(results: readonly FileResult[]) {
  if (results.length < 2) return '';
  const slowest = results.toSorted((a, b) => b.seconds - a.seconds).slice(0, SLOWEST);
  const lines = slowest.map(({ seconds, file }) => `${seconds.toFixed(1).padStart(7)} s  ${file}\n`);
  return `\nSlowest files:\n${lines.join('')}\n`;
}

function* showProgress(results: readonly FileResult[]) {
  const { length } = results;
  const last = results.at(-1);
  if (last?.passed === false) yield text(`✖ ${last.file}\n`);
  if (length % FILES_PER_PROGRESS_LINE !== 0 && length !== Number(TEST_FILES)) return;
  const failed = results.filter(({ passed }) => !passed).length;
  yield text(`${length} of ${TEST_FILES} files in ${process.uptime().toFixed(0)} s, ${failed} failed\n`);
}

/**
 * Leaves out the tests that passed, and what a file printed unless it failed. Node reports one file after the
 * other, but announces at once that a file is complete.
 */
async function* withoutSuccesses(events: AsyncIterable<TestEvent>): AsyncIterable<TestEvent> {
  let printed: TestEvent[] = [];
  for await (const event of events) {
    const { type, data } = event;
    if (type === 'test:stdout' || type === 'test:stderr') printed.push(event);
    else if (type === 'test:fail') yield* [...printed.splice(0), event];
    else if (type === 'test:pass') {
      if (data.skip) yield event;
    } else if (type === 'test:diagnostic' && data.file !== undefined) printed.push(event);
    else if (type !== 'test:start') yield event;
    if (type === 'test:summary') printed = [];
  }
}

async function* recordFiles(events: AsyncIterable<TestEvent>) {
  const results: FileResult[] = [];
  writeFileSync(TEST_RESULTS, '');
  for await (const event of events) {
    const { type, data } = event;
    if (type === 'test:complete' && resolve(data.name) === data.file) {
      const seconds = data.details.duration_ms / 1000;
      results.push({ seconds, file: data.name, passed: data.details.passed });
      appendFileSync(
        TEST_RESULTS,
        `${seconds.toFixed(1)}\t${data.details.passed ? 'pass' : 'fail'}\t${data.name}\n`,
      );
      if (TEST_FILES) yield* showProgress(results);
    }
    // The plan of the whole run is the last event before the summary.
    if (type === 'test:plan' && data.nesting === 0 && data.file === undefined)
      yield text(listSlowest(results) + TEST_NOTE);
    yield event;
  }
}

export default async function* report(events: AsyncIterable<TestEvent>) {
  yield* Readable.from(recordFiles(TEST_FILES ? withoutSuccesses(events) : events)).compose(new spec());
}
