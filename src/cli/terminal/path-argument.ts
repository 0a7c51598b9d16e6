import { findExpansionProblem } from '@lockholm/base/files/unexpanded-path';
import { InvalidArgumentError } from 'commander';

/**
 * Refuses an empty path. It typically comes from an unset shell variable, and would mean the current folder.
 * Also refuses a `~` or a variable that the shell has not expanded, as in `--path=~/key`.
 */
export function parsePath(given: string): string {
  if (given === '') throw new InvalidArgumentError('It is empty: name a path, or . for this folder.');
  const problem = findExpansionProblem(given, process.cwd());
  if (problem !== undefined) throw new InvalidArgumentError(`It is refused: ${problem}`);
  return given;
}
