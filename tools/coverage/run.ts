/** Parses the arguments of `coverage` and `mutate`, and runs one test file for them. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { parseArgs } from 'node:util';
import { exitIfHelpRequested } from '../bootstrap/arguments.ts';
import { ensureConsoleBuilt } from '../bootstrap/console.mjs';
import { exitCode, Failure, pinnedNode, root } from '../bootstrap/project.mjs';
import { withTestClients } from '../test/clients.ts';

export interface TestRun {
  readonly outcome: 'passed' | 'failed' | 'timed out';
  readonly seconds: number;
  readonly output: string;
}

interface TestOptions {
  readonly cwd?: string;
  /** Node's own flags. */
  readonly flags?: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly limitSeconds: number;
}

/** Parses the command line. Each option is a flag or a positive number, like its value in `defaults`. */
export function readArguments<Options extends Record<string, number | boolean>>(
  usage: string,
  defaults: Options,
): Options & { positionals: string[] } {
  exitIfHelpRequested(usage);
  const options = Object.fromEntries(
    Object.entries(defaults).map(([name, value]) => [
      name,
      { type: value === false ? 'boolean' : 'string' } as const,
    ]),
  );
  try {
    const { values, positionals } = parseArgs({ options, allowPositionals: true });
    const given = Object.entries(values).map(([name, value]) => {
      if (typeof value !== 'string') return [name, value];
      if (!/^[1-9]\d*$/.test(value)) throw new Error(`--${name} takes a whole number above 0.`);
      return [name, Number(value)];
    });
    return { ...defaults, ...Object.fromEntries(given), positionals };
  } catch (error) {
    throw new Failure(`${(error as Error).message}\nUsage: ${usage}`);
  }
}

/** Makes signals run the handlers of `exit`, which end tests and remove temporary folders. */
export function exitOnSignals() {
  process.setMaxListeners(0);
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.on(signal, () => process.exit(exitCode(null, signal)));
}

/** Calls `body` with the console and the clients that these test files need. */
export async function withPrerequisites(tests: readonly string[], body: () => Promise<void>) {
  const system = tests.filter((test) => test.endsWith('.system.test.ts'));
  if (system.some((test) => test.startsWith('test/console/'))) await ensureConsoleBuilt();
  return system.length > 0 ? withTestClients(body) : body();
}

/** Runs a test file in a process group of its own. */
export async function runTest(
  test: string,
  { cwd = root, flags = [], env, limitSeconds }: TestOptions,
): Promise<TestRun> {
  const started = performance.now();
  const child = spawn(pinnedNode, [...flags, '--test-reporter=tap', test], {
    cwd,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    (stream as Socket).unref().on('data', (chunk) => {
      output += chunk;
    });
  const killGroup = () => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
  };
  const timer = setTimeout(killGroup, limitSeconds * 1000);
  process.prependListener('exit', killGroup);
  const [code] = await once(child, 'exit');
  clearTimeout(timer);
  process.off('exit', killGroup);
  const seconds = (performance.now() - started) / 1000;
  if (code === 0) return { outcome: 'passed', seconds, output };
  killGroup();
  const hasFailed = code !== null || /^ *not ok /m.test(output);
  return { outcome: hasFailed ? 'failed' : 'timed out', seconds, output };
}
