/**
 * Refuses a `~` or a variable that the shell has not expanded, as in `--html=~/report.html`, wherever a
 * command takes a path. The command would otherwise use a folder of that name.
 */
import { findExpansionProblem } from '@lockholm/base/files/unexpanded-path';
import type { Command } from 'commander';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';

/** Matches the placeholders that stand for a path. */
const PATH = /[<[](?:files?|folder|path)\b/;

/** Applies to the options and arguments of every subcommand. */
export function refuseUnexpandedPaths(program: Command): void {
  program.hook('preAction', (_, command) => {
    const given: readonly (readonly [string, unknown])[] = [
      ...command.options.map((each) => [each.flags, command.getOptionValue(each.attributeName())] as const),
      ...command.registeredArguments.map(
        (each, i) => [`<${each.name()}>`, command.processedArgs[i]] as const,
      ),
    ];
    for (const [name, values] of given.filter(([name]) => PATH.test(name)))
      for (const value of [values].flat()) {
        const problem = typeof value === 'string' ? findExpansionProblem(value, process.cwd()) : undefined;
        if (problem !== undefined) throw new Failure(`${name} is refused: ${problem}`, EXIT_USAGE);
      }
  });
}
