/** The errors of CLI commands. Each has a message with the next step for the user, and an exit code. */
import { getSystemErrorMessage, inspect } from 'node:util';
import { messageOf } from '@lockholm/base/errors';
import { printableLines } from '@lockholm/base/text/printable';

export { EXIT_FAILURE, EXIT_INCOMPLETE, EXIT_USAGE, Failure } from '@lockholm/base/failure';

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
