/** Runs a module of Python tests of this folder against a server. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { clientEnvironment, type Reachable, servedPython } from './environment.ts';

/** `given`: what the tests need beside the server's files, as variables of the environment. */
export const runPythonSuite = async (
  module: string,
  server: Reachable,
  tests: number,
  given: Readonly<Record<string, string>> = {},
): Promise<void> => {
  const env = { ...clientEnvironment(server), ...given };
  const args = ['-m', 'unittest', '-v', module];
  const { code, report } = await new Promise<{ code: unknown; report: string }>((resolve) => {
    execFile(servedPython, args, { cwd: import.meta.dirname, env }, (error, _output, errors) =>
      resolve({ code: error?.code ?? 0, report: errors }),
    );
  });
  assert.equal(code, 0, report);
  assert.match(report, new RegExp(`^Ran ${tests} tests[^]*^OK$`, 'm'));
};
