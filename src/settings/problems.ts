/** The errors for invalid settings. Each names the setting, where it was set, and what is allowed. */

/** Reports several problems at once, one on each line of its message. */
export class SettingsError extends Error {
  override readonly name = 'SettingsError';
  readonly problems: readonly string[];
  constructor(problems: readonly string[]) {
    super(problems.join('\n'));
    this.problems = problems;
  }
}

/** Thrown by the parser of a value. `path` leads to the part of a YAML value that is wrong. */
export class NotAllowed extends Error {
  override readonly name = 'NotAllowed';
  readonly path: readonly (string | number)[];
  constructor(message: string, path: readonly (string | number)[] = []) {
    super(message);
    this.path = path;
  }
}
