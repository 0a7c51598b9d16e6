/** Parses the arguments of `coverage` and `mutate`, and runs one test file for them. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { parseArgs } from 'node:util';
import { ensureConsoleBuilt } from '../bootstrap/console.mjs';
import { exitCode, Failure, pinnedNode, root } from '../bootstrap/project.mjs';
import { withTestClients } from '../test/clients.ts';

/** Parses the command line. Each option is a flag or a positive number, like its value in `defaults`. */
export function readArguments(usage, defaults) {
  const options = Object.fromEntries(
    Object.entries(defaults).map(([name, value]) => [name, { type: value === false ? 'boolean' : 'string' }]),
  );
  try {
    const { values, positionals } = parseArgs({ options, allowPositionals: true });
    for (const [name, value] of Object.entries(values)) {
      if (value === true) continue;
      if (!/^[1-9]\d*$/.test(value)) throw new Error(`--${name} takes a whole number above 0.`);
      values[name] = Number(value);
    }
    return { ...defaults, ...values, positionals };
  } catch (error) {
    throw new Failure(`${error.message}\nUsage: ${usage}`);
  }
}

/** Makes signals run the handlers of `exit`, which end tests and remove temporary folders. */
export function exitOnSignals() {
  process.setMaxListeners(0);
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.on(signal, () => process.exit(exitCode(null, signal)));
}

/** Calls `body` with the console and the clients that these test files need. */
export async function withPrerequisites(tests, body) {
  const system = tests.filter((test) => test.endsWith('.system.test.ts'));
  if (system.some((test) => test.startsWith('test/console/'))) await ensureConsoleBuilt();
  return system.length > 0 ? withTestClients(body) : body();
}

/** Runs a test file in a process group of its own. The outcome is `passed`, `failed` or `timed out`. */
export async function runTest(test, { cwd = root, flags = [], env, limitSeconds }) {
  const started = performance.now();
  const child = spawn(pinnedNode, [...flags, '--test-reporter=tap', test], {
    cwd,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.unref().on('data', (chunk) => {
      output += chunk;
    });
  const killGroup = () => {
    try {
      process.kill(-child.pid, 'SIGKILL');
    } catch (error) {
      if (error.code !== 'ESRCH') throw error;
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
