/** Errors of commands: a message that says what to do next, and an exit code. */
import { inspect } from 'node:util';
import { messageOf } from '../core/errors.ts';
import { printableLines } from '../core/printable.ts';

export const EXIT_FAILURE = 1;
export const EXIT_USAGE = 2;
/** A backup, restore or rekey finished, but something is missing from it. */
export const EXIT_INCOMPLETE = 3;

/** An expected error of a command. Its message is shown to the user, and the process exits with `exitCode`. */
export class Failure extends Error {
  override readonly name = 'Failure';
  readonly exitCode: number;
  constructor(message: string, exitCode: number = EXIT_FAILURE, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.exitCode = exitCode;
  }
}

/** Prints an error to standard error. `debug` (LOCKHOLM_DEBUG=1) adds its stack and causes. */
export function report(error: unknown, debug: boolean): void {
  const text = debug ? inspect(error) : `lockholm: ${messageOf(error)}`;
  console.error(printableLines(text));
}
