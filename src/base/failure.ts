/** The expected errors of commands and of the client tools, and their exit codes. */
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
