/** Recognizes paths such as `~/data`. Only a shell expands them, so they would create a folder named `~`. */
import { resolve } from 'node:path';

/** Whether a shell would replace the start of the path with a home folder. */
export const startsWithTilde = (path: string): boolean => /^~[\w.-]*(?:[/\\]|$)/.test(path);

/** Returns why a path that is relative to `folder` is refused, or undefined if it names no home folder. */
export const findTildeProblem = (path: string, folder: string): string | undefined =>
  startsWithTilde(path)
    ? `only a shell expands ~, so write an absolute path. Until now, this one meant ${resolve(folder, path)}`
    : undefined;
