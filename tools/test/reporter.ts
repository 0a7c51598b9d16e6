/**
 * Node's `spec` reporter, with the slowest files and $TEST_NOTE before the summary. Whenever a test file
 * ends, it adds a line to the file $TEST_RESULTS: seconds, `pass` or `fail`, and the path, separated by tabs.
 */
import { appendFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { Readable } from 'node:stream';
import { spec, type TestEvent } from 'node:test/reporters';

const { TEST_RESULTS = '', TEST_NOTE = '' } = process.env;
const SLOWEST = 10;

interface FileResult {
  readonly seconds: number;
  readonly file: string;
}

function listSlowest(results: readonly FileResult[]) {
  if (results.length < 2) return '';
  const slowest = results.toSorted((a, b) => b.seconds - a.seconds).slice(0, SLOWEST);
  const lines = slowest.map(({ seconds, file }) => `${seconds.toFixed(1).padStart(7)} s  ${file}\n`);
  return `\nSlowest files:\n${lines.join('')}\n`;
}

async function* recordFiles(events: AsyncIterable<TestEvent>) {
  const results: FileResult[] = [];
  writeFileSync(TEST_RESULTS, '');
  for await (const event of events) {
    const { type, data } = event;
    if (type === 'test:complete' && resolve(data.name) === data.file) {
      const seconds = data.details.duration_ms / 1000;
      results.push({ seconds, file: data.name });
      appendFileSync(
        TEST_RESULTS,
        `${seconds.toFixed(1)}\t${data.details.passed ? 'pass' : 'fail'}\t${data.name}\n`,
      );
    }
    // The plan of the whole run is the last event before the summary.
    if (type === 'test:plan' && data.nesting === 0 && data.file === undefined)
      yield { type: 'test:stdout', data: { message: listSlowest(results) + TEST_NOTE } };
    yield event;
  }
}

export default async function* report(events: AsyncIterable<TestEvent>) {
  yield* Readable.from(recordFiles(events)).compose(new spec());
}
