/**
 * Runs test files side by side, each in a process of its own, and merges their events into one run.
 *
 * `node --test` keeps a fixed number of files running. But some files compute all the time, and others mostly
 * wait for a timeout or a lease. A low number then leaves the processors idle, and a high one starves the
 * servers under test. So this pool keeps the low number, and starts a further file whenever the processors
 * were idle during the last second.
 */
import { availableParallelism, cpus } from 'node:os';
import { Readable } from 'node:stream';
import { type RunOptions, run } from 'node:test';
import type { TestEvent } from 'node:test/reporters';
import { setTimeout as delay } from 'node:timers/promises';

export interface Concurrency {
  /** So many files run even if the processors are busy. */
  readonly min: number;
  readonly max: number;
}

type Summary = Extract<TestEvent, { type: 'test:summary' }>['data'];

const SAMPLE_MS = 1000;
/** The processors are idle if they worked for less than this share of a sample. */
const BUSY_SHARE = 0.85;

/** Returns the milliseconds for which the average processor has worked since the machine started. */
function busyMs(): number {
  const all = cpus().map(({ times }) => times.user + times.nice + times.sys + times.irq);
  return all.reduce((sum, each) => sum + each, 0) / all.length;
}

/** Resolves after one sample. In a container with a quota, the machine's idle time is not ours to use. */
async function sampleIsIdle(): Promise<boolean> {
  const [busyBefore, started] = [busyMs(), performance.now()];
  await delay(SAMPLE_MS, undefined, { ref: false });
  const share = (busyMs() - busyBefore) / (performance.now() - started);
  return share < BUSY_SHARE && cpus().length === availableParallelism();
}

/** Calls `work` for each item, in their order. */
async function inPool<T>(items: readonly T[], { min, max }: Concurrency, work: (item: T) => Promise<void>) {
  const running = new Set<Promise<void>>();
  let sample: Promise<boolean> | undefined;
  for (const item of items) {
    while (running.size >= min) {
      sample ??= sampleIsIdle();
      const isIdle = await Promise.race([sample, ...running]);
      if (isIdle !== undefined) sample = undefined;
      if (isIdle && running.size < max) break;
    }
    const working: Promise<void> = work(item).then(() => void running.delete(working));
    running.add(working);
  }
  await Promise.all(running);
}

/** Yields the events with which Node ends a run, for the sum of several runs. */
function* endOfRun(summaries: readonly Summary[], duration_ms: number) {
  const counts: Record<string, number> = {};
  for (const [name, count] of summaries.flatMap((summary) => Object.entries(summary.counts)))
    counts[name] = (counts[name] ?? 0) + count;
  const { tests, suites, passed: pass, failed: fail, cancelled, skipped, todo } = counts;
  yield { type: 'test:plan', data: { nesting: 0, count: counts.topLevel } };
  const printed = { tests, suites, pass, fail, cancelled, skipped, todo, duration_ms };
  for (const [name, value] of Object.entries(printed))
    yield { type: 'test:diagnostic', data: { nesting: 0, level: 'info', message: `${name} ${value}` } };
  const success = summaries.every((summary) => summary.success);
  yield { type: 'test:summary', data: { counts, duration_ms, success } };
}

const isAboutWholeRun = ({ type, data }: TestEvent): boolean =>
  (type === 'test:plan' || type === 'test:diagnostic' || type === 'test:summary') && data.file === undefined;

/**
 * Returns the events of the files, like `run` of node:test. The files start in their order. Unless only one
 * file can run at a time, the events of each come together when it has ended.
 */
export function runFiles(
  files: readonly string[],
  concurrency: Concurrency,
  options: Pick<RunOptions, 'env' | 'execArgv'>,
): Readable {
  const merged = new Readable({ objectMode: true, read() {} });
  const isAlone = files.length === 1 || concurrency.max === 1;
  const summaries: Summary[] = [];
  const started = performance.now();

  async function runFile(file: string): Promise<void> {
    const events: AsyncIterable<TestEvent> = run({ ...options, files: [file] });
    if (isAlone) for await (const event of events) add(event);
    else for (const event of await Array.fromAsync(events)) add(event);
  }

  function add(event: TestEvent): void {
    if (!isAboutWholeRun(event)) merged.push(event);
    else if (event.type === 'test:summary') summaries.push(event.data);
  }

  function end(): void {
    for (const event of endOfRun(summaries, Math.round(performance.now() - started))) merged.push(event);
    merged.push(null);
  }

  // Each run listens for the end of this process.
  process.setMaxListeners(process.getMaxListeners() + concurrency.max);
  inPool(files, concurrency, runFile).then(end, (error) => merged.destroy(error));
  return merged;
}
