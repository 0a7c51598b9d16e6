/** Commands and background programs for the tests of containers. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { type Run, runShell } from '../../../support/documents.ts';

/** Runs a script in this process's environment. A test runner that it starts must not report to ours. */
export function attempt(script: string, cwd = '/'): Promise<Run> {
  const { NODE_TEST_CONTEXT: _, ...env } = process.env;
  return runShell(script, { cwd, env: env as Record<string, string> });
}

/** Returns the trimmed output of a script, which must succeed. */
export async function shell(script: string, cwd = '/'): Promise<string> {
  const { code, stdout, stderr } = await attempt(script, cwd);
  assert.equal(code, 0, `${script}\n${stdout}${stderr}`);
  return stdout.trim();
}

/**
 * Starts a program that runs until the namespaces end. If it exits earlier, the test file fails with its
 * output.
 */
export function startDaemon(program: string, args: readonly string[]): void {
  const path = `/run/${basename(program)}.log`;
  const log = openSync(path, 'w');
  const child = spawn(program, args, { stdio: ['ignore', log, log] });
  closeSync(log);
  child.unref();
  child.on('exit', () => {
    console.error(`${program} has exited:\n${readFileSync(path, 'utf8').slice(-4000)}`);
    process.exit(1);
  });
}
