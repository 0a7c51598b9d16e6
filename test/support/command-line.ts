/** `lockholm` as a user runs it: a process with arguments, an environment of its own, and an exit code. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Command } from 'commander';
import { newProgram, runProgram } from '../../src/cli/program/program.ts';
import { lockholmMain, programEnvironment } from './environment.ts';

export interface Outcome {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}
export interface RunOptions {
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  /** On standard input, which else is empty. With a promise, the input stays open until that is settled. */
  readonly input?: string | Promise<string>;
  /** The main file of another release. */
  readonly program?: string;
}

export async function lockholm(
  args: readonly string[],
  { env, cwd, input, program = lockholmMain }: RunOptions = {},
): Promise<Outcome> {
  const child = spawn(process.execPath, [program, ...args], {
    env: { ...programEnvironment, ...env },
    stdio: [input === undefined ? 'ignore' : 'pipe', 'pipe', 'pipe'],
    ...(cwd === undefined ? {} : { cwd }),
  });
  if (input instanceof Promise)
    input.then(
      (text) => child.stdin?.end(text),
      () => child.kill(),
    );
  else child.stdin?.end(input);
  let stdout = '';
  let stderr = '';
  child.stdout?.setEncoding('utf8').on('data', (chunk) => {
    stdout += chunk;
  });
  child.stderr?.setEncoding('utf8').on('data', (chunk) => {
    stderr += chunk;
  });
  const [code] = (await once(child, 'close')) as [number | null];
  return { code, stdout, stderr };
}

/** Runs a command that uses standard input and output only through `print`. Only one can run at a time. */
export async function inThisProcess(
  register: (program: Command) => void,
  args: readonly string[],
  { env = {}, cwd = process.cwd() }: RunOptions,
): Promise<Outcome> {
  const said = { stdout: '', stderr: '' };
  const to = (stream: keyof typeof said, end: string) => (text: string) => {
    said[stream] += text + end;
  };
  const listeners = process.stdout.listeners('error');
  const before = { env: process.env, cwd: process.cwd(), log: console.log, error: console.error };
  process.env = { ...programEnvironment, ...env };
  process.chdir(cwd);
  console.log = to('stdout', '\n');
  console.error = to('stderr', '\n');
  try {
    const program = newProgram().configureOutput({ writeOut: to('stdout', ''), writeErr: to('stderr', '') });
    register(program);
    const code = await runProgram(program, [process.execPath, lockholmMain, ...args], process.env);
    return { code, ...said };
  } finally {
    process.exitCode = 0;
    process.env = before.env;
    process.chdir(before.cwd);
    console.log = before.log;
    console.error = before.error;
    for (const listener of process.stdout.listeners('error'))
      if (!listeners.includes(listener)) process.stdout.off('error', listener as () => void);
  }
}
