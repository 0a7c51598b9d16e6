/**
 * Runs groups of test files side by side, and merges their events into one run.
 *
 * `node --test` keeps a fixed number of files running. But some files compute all the time, and others mostly
 * wait for a timeout or a lease. A low number then leaves the processors idle, and a high one starves the
 * servers under test. So this pool keeps the low number, and starts a further group whenever the processors
 * were idle during the last second.
 */
import { availableParallelism, cpus } from 'node:os';
import { Readable } from 'node:stream';
import type { TestEvent } from 'node:test/reporters';
import { setTimeout as delay } from 'node:timers/promises';
import type { Group } from './groups.ts';
import { type GroupOptions, type RunEvent, runGroup } from './run-group.ts';

export interface Concurrency {
  /** So many groups run even if the processors are busy. */
  readonly min: number;
  readonly max: number;
}

type Summary = Extract<TestEvent, { type: 'test:summary' }>['data'];

const SAMPLE_MS = 1000;
/** The processors are idle if they worked for less than this share of a sample. */
const BUSY_SHARE = 0.9;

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
function* endOfRun(summaries: readonly Summary[], failedFiles: number, duration_ms: number) {
  const counts: Record<string, number> = {};
  for (const [name, count] of summaries.flatMap((summary) => Object.entries(summary.counts)))
    counts[name] = (counts[name] ?? 0) + count;
  // A file can fail without a failed test, for example if it ends early.
  counts.failed = Math.max(counts.failed ?? 0, failedFiles);
  const { tests, suites, passed: pass, failed: fail, cancelled, skipped, todo } = counts;
  yield { type: 'test:plan', data: { nesting: 0, count: counts.topLevel } };
  const printed = { tests, suites, pass, fail, cancelled, skipped, todo, duration_ms };
  for (const [name, value] of Object.entries(printed))
    yield { type: 'test:diagnostic', data: { nesting: 0, level: 'info', message: `${name} ${value}` } };
  const success = failedFiles === 0 && summaries.every((summary) => summary.success);
  yield { type: 'test:summary', data: { counts, duration_ms, success } };
}

/**
 * Returns a stream of `RunEvent`s. The groups start in their order. Unless only one group can run at a time,
 * the events of each file come together when the file has ended. The run succeeds only if every file has
 * reported that it passed.
 */
export function runGroups(
  groups: readonly Group[],
  concurrency: Concurrency,
  options: GroupOptions,
): Readable {
  const merged = new Readable({ objectMode: true, read() {} });
  const isAlone = groups.length === 1 || concurrency.max === 1;
  const notPassed = new Set(groups.flatMap(({ files }) => files));
  const summaries: Summary[] = [];
  const started = performance.now();

  async function forwardEvents(group: Group): Promise<void> {
    const held: RunEvent[] = [];
    for await (const event of runGroup(group, options)) {
      const { type, data } = event;
      if (type === 'test:summary') summaries.push(data);
      else held.push(event);
      if (type === 'file:end' && data.hasPassed) notPassed.delete(data.name);
      if (type === 'file:end' || isAlone) for (const each of held.splice(0)) merged.push(each);
    }
  }

  function end(): void {
    const duration = Math.round(performance.now() - started);
    for (const event of endOfRun(summaries, notPassed.size, duration)) merged.push(event);
    merged.push(null);
  }

  // Each run listens for the end of this process.
  process.setMaxListeners(process.getMaxListeners() + concurrency.max);
  inPool(groups, concurrency, forwardEvents).then(end, (error) => merged.destroy(error));
  return merged;
}
