/** Node's `spec` reporter, with the slowest files and a note before the summary. It also records results. */
import { writeFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { spec, type TestEvent } from 'node:test/reporters';
import { inspect } from 'node:util';
import { appendResult, type Result, saveCounts } from './results.ts';
import type { RunEvent } from './run-group.ts';

export interface ReportOptions {
  /** The file that receives the results (results.ts). */
  readonly resultsFile: string;
  readonly note: string;
  /** If it is set, lines of progress towards this number of files replace the tests that pass. */
  readonly fileCount: number | undefined;
  /** It is not called if the run is interrupted. */
  readonly onEnd: (hasPassed: boolean) => void;
}

const SLOWEST = 10;
const FILES_PER_PROGRESS_LINE = 10;

const text = (message: string): TestEvent => ({ type: 'test:stdout', data: { file: '', message } });

function listSlowest(results: readonly Result[]) {
  if (results.length < 2) return '';
  const slowest = results.toSorted((a, b) => b.seconds - a.seconds).slice(0, SLOWEST);
  const lines = slowest.map(({ seconds, name }) => `${seconds.toFixed(1).padStart(7)} s  ${name}\n`);
  return `\nSlowest files:\n${lines.join('')}\n`;
}

function* showProgress(results: readonly Result[], fileCount: number) {
  const { length } = results;
  const last = results.at(-1);
  if (last?.hasPassed === false) yield text(`✖ ${last.name}\n`);
  if (length % FILES_PER_PROGRESS_LINE !== 0 && length !== fileCount) return;
  const failed = results.filter(({ hasPassed }) => !hasPassed).length;
  yield text(`${length} of ${fileCount} files in ${process.uptime().toFixed(0)} s, ${failed} failed\n`);
}

/** Node prints errors only at the end, which a long run may not reach. */
const errorOf = ({ cause }: Error) => text(`${inspect(cause).replace(/^/gm, '    ')}\n`);

/** Leaves out the tests that passed, and what a file printed unless it failed. */
async function* withoutSuccesses(events: AsyncIterable<RunEvent>): AsyncIterable<RunEvent> {
  const printed: TestEvent[] = [];
  for await (const event of events) {
    const { type, data } = event;
    if (type === 'test:stdout' || type === 'test:stderr') printed.push(event);
    else if (type === 'test:fail') yield* [...printed.splice(0), event, errorOf(data.details.error)];
    else if (type === 'test:pass') {
      if (data.skip) yield event;
    } else if (type === 'test:diagnostic' && data.file !== undefined) printed.push(event);
    else if (type === 'file:end') {
      const output = printed.splice(0);
      yield* data.hasPassed ? [event] : [...output, event];
    } else if (type !== 'test:start') yield event;
  }
}

async function* recordFiles(
  events: AsyncIterable<RunEvent>,
  { resultsFile, note, fileCount, onEnd }: ReportOptions,
) {
  const results: Result[] = [];
  writeFileSync(resultsFile, '');
  for await (const event of events) {
    const { type, data } = event;
    if (type === 'file:end') {
      results.push(data);
      appendResult(resultsFile, data);
      if (fileCount !== undefined) yield* showProgress(results, fileCount);
      continue;
    }
    if (type === 'test:summary' && data.file === undefined) {
      saveCounts(resultsFile, data.counts);
      onEnd(data.success);
    }
    // The plan of the whole run is the last event before the summary.
    if (type === 'test:plan' && data.nesting === 0 && data.file === undefined)
      yield text(listSlowest(results) + note);
    yield event;
  }
}

/** Returns the text of the report as a stream. */
export function report(events: AsyncIterable<RunEvent>, options: ReportOptions): Readable {
  const shown = options.fileCount === undefined ? events : withoutSuccesses(events);
  return Readable.from(recordFiles(shown, options)).compose(new spec());
}
