/**
 * An init file, which lists the resources to create at startup, cannot be read or applied. The message has a
 * line for each problem.
 */
export class InitError extends Error {
  override readonly name = 'InitError';
  constructor(problems: readonly string[], cause?: unknown) {
    super(problems.join('\n'), cause === undefined ? undefined : { cause });
  }
}
