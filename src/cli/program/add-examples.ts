/** Appends examples to the help of each command. main.ts loads this only if help is requested. */
import type { CommandUnknownOpts } from 'commander';
import { EXAMPLES } from './examples.ts';

export interface Example {
  /** The words after `lockholm`. */
  readonly line: string;
  /** The comment lines that precede the example, each with its `#`. */
  readonly comment: readonly string[];
}

export const examples: readonly Example[] = EXAMPLES.split('\n').flatMap((line, index, lines) => {
  if (line === '' || line.startsWith('#')) return [];
  const before = lines.slice(0, index);
  return { line, comment: before.slice(before.findLastIndex((each) => !each.startsWith('#')) + 1) };
});

/**
 * Adds the examples to all commands below `parent`. `path` is the parent's name, as the words after
 * `lockholm`.
 */
export function addExamples(parent: CommandUnknownOpts, path: readonly string[] = []): void {
  for (const command of parent.commands) {
    const words = [...path, command.name()];
    const found = examples.filter(({ line }) => `${line} `.startsWith(`${words.join(' ')} `));
    const shown = command.commands.length === 0 ? found : found.slice(0, 1);
    if (shown.length > 0) command.addHelpText('after', textOf(shown));
    addExamples(command, words);
  }
}

const textOf = (shown: readonly Example[]): string =>
  [
    shown.length === 1 ? '\nExample:' : '\nExamples:',
    ...shown.flatMap(({ line, comment }) => [...comment, `lockholm ${line}`]),
  ].join('\n  ');
