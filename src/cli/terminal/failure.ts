/** The errors of CLI commands. Each has a message with the next step for the user, and an exit code. */
import { getSystemErrorMessage, inspect } from 'node:util';
import { messageOf } from '../../base/errors.ts';
import { printableLines } from '../../base/text/printable.ts';

export const EXIT_FAILURE = 1;
export const EXIT_USAGE = 2;
/** The command finished, but its result is incomplete, as when a backup or a migration lacks some objects. */
export const EXIT_INCOMPLETE = 3;

/**
 * An expected error of a command. Its message is shown to the user, and the process exits with `exitCode`.
 */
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
  const text = debug ? inspect(error) : `lockholm: ${describeFileError(error) ?? messageOf(error)}`;
  console.error(printableLines(text));
}

/** Formats a file system error as Unix commands do, without Node's error code and system call. */
function describeFileError(error: unknown): string | undefined {
  // An error with `dest` involves two paths, as in a rename, and keeps Node's message.
  if (!(error instanceof Error) || 'dest' in error) return undefined;
  const { path, errno } = error as NodeJS.ErrnoException;
  return path === undefined || errno === undefined ? undefined : `${path}: ${getSystemErrorMessage(errno)}`;
}
