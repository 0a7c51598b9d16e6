import { type OptionsOf, optionGroup } from '../../../terminal/options.ts';
import { parsePath } from '../../../terminal/path-argument.ts';
import { addSourceOptions } from '../options.ts';
import type { FilterArgument } from './selection.ts';

/** Adds the options of `lockholm migrate objects`. */
export const addObjectOptions = optionGroup((command) => {
  // The order of --exclude and --include matters, so both options have the same list as their value.
  const filters: FilterArgument[] = [];
  const addFilter =
    (includes: boolean) =>
    (text: string): readonly FilterArgument[] => {
      filters.push({ text, includes });
      return filters;
    };
  return addSourceOptions(command)
    .option(
      '--exclude <pattern>',
      'skip the objects whose key after the prefix matches, as for aws s3 sync; may be repeated',
      addFilter(false),
    )
    .option(
      '--include <pattern>',
      'do not skip the objects that match; the last match decides',
      addFilter(true),
    )
    .option('--delete', 'permanently delete the copies of versions that the source has deleted')
    .option('--dryrun', 'show the plan, and change nothing')
    .option('--yes', 'do not ask before deletions, or before objects lose, gain or share a KMS key')
    .option(
      '--version-ids <file>',
      'write the old and new ID of each version to this file, as CSV',
      parsePath,
    );
});

export type ObjectOptions = OptionsOf<typeof addObjectOptions>;
