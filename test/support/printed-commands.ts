/**
 * Finds the `lockholm` commands in a message, and runs them exactly as they were printed. A test of advice
 * uses this to do what an operator would do, and then checks the data.
 */
import assert from 'node:assert/strict';
import { lockholmFunction, type Run, runShell } from './documents.ts';
import { programEnvironment } from './environment.ts';

/**
 * Matches a command in each of the three ways in which Lockholm prints one: between backticks, on a line of
 * its own, or from a colon to the end of the line.
 */
const COMMAND = /`(lockholm [^`\n]+)`|(?:^ *|: )(lockholm [a-z].*)$/gm;

/**
 * Returns the commands in the output of `lockholm status`, of a failed command, or of a server that refuses
 * to start, in the order in which they were printed.
 */
export const printedCommands = (message: string): readonly string[] =>
  Array.from(message.matchAll(COMMAND), ([, quoted, rest]) => (quoted ?? rest ?? '').trimEnd());

/** Returns the first printed command that contains `words`. Fails the test if there is none. */
export const printedCommand = (message: string, words: string): string =>
  printedCommands(message).find((command) => command.includes(words)) ??
  assert.fail(`no command with "${words}" was printed in:\n${message}`);

export interface Terminal {
  readonly cwd: string;
  /** The operator's variables, such as `LOCKHOLM_CONFIG`. `HOME` defaults to `cwd`. */
  readonly env?: Readonly<Record<string, string>>;
}

/** The result of a command. `output` has standard output, followed by standard error. */
export type Followed = Run & { readonly output: string };

/** Runs a printed command in a shell, so that its quoting is tested too. Standard input is empty. */
export async function runPrinted(command: string, { cwd, env }: Terminal): Promise<Followed> {
  const run = await runShell(`${lockholmFunction}\n${command}`, {
    cwd,
    env: { ...programEnvironment, HOME: cwd, ...env },
  });
  return { ...run, output: run.stdout + run.stderr };
}

/**
 * Runs the first command in `message` that contains `words`, and returns its output. Fails the test unless
 * the command exits with `code`.
 */
export async function follow(message: string, words: string, terminal: Terminal, code = 0): Promise<string> {
  const command = printedCommand(message, words);
  const run = await runPrinted(command, terminal);
  assert.equal(run.code, code, `${command}\n${run.output}`);
  return run.output;
}
