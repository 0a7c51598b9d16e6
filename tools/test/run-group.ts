/**
 * Runs one group of test files, and gives each file exactly one result.
 *
 * A file passes only if its process reports that it ran to its end. An exit code of 0 is not enough, because
 * a test could have called `process.exit`. If a shared process fails, hangs or ends early, the file that was
 * running fails, and the remaining files continue in a new process.
 */
import { join, resolve } from 'node:path';
import { type RunOptions, run } from 'node:test';
import type { TestEvent } from 'node:test/reporters';
import type { Group } from './groups.ts';
import type { Result } from './results.ts';

/** Node's events, and one more that follows the last event of each file. */
export type RunEvent = TestEvent | { readonly type: 'file:end'; readonly data: Result };

export interface GroupOptions extends Pick<RunOptions, 'env' | 'execArgv'> {
  /** Returns the seconds after which a file's process is killed, or undefined for no limit. */
  readonly timeoutOf: (file: string) => number | undefined;
}

const SHARED_PROCESS = join(import.meta.dirname, 'shared-process.ts');
const USE_BUILD = `--import=${import.meta.resolve('./use-build.ts')}`;
/** Without these, V8 marks all loaded modules each time that tests have allocated a few large buffers. */
const HEAP_FLAGS = ['--external-memory-accounted-in-global-limit', '--initial-old-space-size=256'];

/** The state of the test file that a process is running. */
class RunningFile {
  readonly name: string;
  readonly #started = performance.now();
  readonly #timer: NodeJS.Timeout | undefined;
  #lastTest = 'none';
  hasFailedTest = false;

  /** The timeout is enforced here, because a process in an endless loop cannot run its own timers. */
  constructor(name: string, seconds: number | undefined, kill: AbortController) {
    this.name = name;
    const expire = () =>
      kill.abort(
        new Error(`did not finish within ${seconds} s. The last test to report its start: ${this.#lastTest}`),
      );
    this.#timer = seconds === undefined ? undefined : setTimeout(expire, seconds * 1000);
  }

  observe({ type, data }: TestEvent): void {
    if (type === 'test:dequeue' && data.name !== this.name) this.#lastTest = data.name;
    if (type === 'test:fail' && !data.todo) this.hasFailedTest = true;
  }

  /** Returns a failure that belongs to none of the file's tests. `problem` follows the file's name. */
  failure(problem: string): TestEvent {
    const cause = Object.assign(new Error(`${this.name} ${problem}`), { stack: undefined });
    const error = Object.assign(new Error(cause.message), { code: 'ERR_TEST_FAILURE', cause });
    const details = { duration_ms: performance.now() - this.#started, error };
    const place = { file: resolve(this.name), line: 1, column: 1 };
    const identity = { name: this.name, nesting: 0, testNumber: 0, testId: 0, parentId: undefined, tags: [] };
    return { type: 'test:fail', data: { ...identity, ...place, details } };
  }

  end(hasPassed: boolean): RunEvent {
    clearTimeout(this.#timer);
    const seconds = (performance.now() - this.#started) / 1000;
    return { type: 'file:end', data: { name: this.name, seconds, hasPassed } };
  }
}

/** Node also reports the process itself as a test. Only the events from within it have an `entryFile`. */
const isFromProcess = ({ type, data }: TestEvent): boolean =>
  type === 'test:stdout' || type === 'test:stderr' || (data !== undefined && 'entryFile' in data);

function describeExit(error: object = {}): string {
  const { exitCode = 0, signal } = error as { exitCode?: number; signal?: string | null };
  return signal ? `signal ${signal}` : `exit code ${exitCode}`;
}

/** Runs files in one process until one of them fails. Returns the files that have not run. */
async function* runProcess(
  { files, isShared, usesBuild }: Group,
  { timeoutOf, ...options }: GroupOptions,
): AsyncGenerator<RunEvent, readonly string[]> {
  const kill = new AbortController();
  const waiting = [...files];
  const startNext = (name = '') => new RunningFile(name, timeoutOf(name), kill);
  const main = isShared ? { files: [SHARED_PROCESS], argv: files } : { files };
  const execArgv = [...(options.execArgv ?? []), ...(usesBuild ? [USE_BUILD, ...HEAP_FLAGS] : [])];
  const events: AsyncIterable<TestEvent> = run({ ...options, ...main, execArgv, signal: kill.signal });
  let file = startNext(waiting.shift());
  let hasReported = false;
  let exitError: Error | undefined;

  for await (const event of events) {
    const { type, data } = event;
    if (!isFromProcess(event)) {
      if (type === 'test:complete') exitError = data.details.error;
      if (type === 'test:summary') yield event;
      continue;
    }
    file.observe(event);
    if (type !== 'test:summary') yield event;
    const isSuiteEnd = (type === 'test:pass' || type === 'test:fail') && data.nesting === 0;
    if (isShared ? !isSuiteEnd || data.name !== file.name : type !== 'test:summary') continue;
    // The result of a process's last file also depends on how the process ends.
    hasReported = file.hasFailedTest || waiting.length === 0;
    if (hasReported) continue;
    yield file.end(true);
    file = startNext(waiting.shift());
  }

  const hasPassed = hasReported && !file.hasFailedTest && exitError === undefined && !kill.signal.aborted;
  const exit = describeExit(exitError);
  if (kill.signal.aborted) yield file.failure(kill.signal.reason.message);
  else if (!hasReported) yield file.failure(`ended with ${exit} before it had reported all its tests.`);
  else if (!hasPassed && !file.hasFailedTest) yield file.failure(`ended with ${exit} after its tests.`);
  const ran = files.slice(0, files.length - waiting.length);
  if (!hasPassed && ran.length > 1) {
    const message = `${file.name} shared its process. If it passes alone, run: npm test -- ${ran.join(' ')}\n`;
    yield { type: 'test:stdout', data: { file: file.name, message } };
  }
  yield file.end(hasPassed);
  return waiting;
}

/** Yields the events of the group's files, and one `test:summary` for each process. */
export async function* runGroup(group: Group, options: GroupOptions): AsyncIterable<RunEvent> {
  let { files } = group;
  while (files.length > 0) files = yield* runProcess({ ...group, files }, options);
}
