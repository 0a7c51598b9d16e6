/**
 * Recognizes paths such as `~/data` and `$HOME/data`. Only a shell expands them, so they would create a
 * folder named `~` or `$HOME`.
 */
import { resolve } from 'node:path';

/** Whether a shell would replace the start of the path with a home folder or a variable's value. */
export const isUnexpanded = (path: string): boolean =>
  /^~[\w.-]*(?:[/\\]|$)/.test(path) || /^\$[A-Za-z_{]/.test(path);

/** Returns why a path that is relative to `folder` is refused, or undefined if it needs no shell. */
export const findExpansionProblem = (path: string, folder: string): string | undefined =>
  isUnexpanded(path)
    ? `only a shell expands ~ and variables, so write an absolute path. Until now, this one meant ${resolve(folder, path)}`
    : undefined;
