/**
 * Refuses a second use of an option that takes a comma-separated list. Commander would keep only the last
 * list, and so silently drop an administrator, a jurisdiction or an access key that was meant to be kept.
 */
import type { CommandUnknownOpts } from 'commander';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';

/** Matches the placeholders that stand for a list. */
const LIST = /<(?:addresses|codes|files|hosts|ids|jurisdictions|list|names|networks|urls|zones)>/;

/**
 * Applies to the subcommands too. An option with its own parser is exempt, because it collects its values.
 */
export function refuseRepeatedLists(command: CommandUnknownOpts): void {
  for (const option of command.options) {
    if (!LIST.test(option.flags) || option.parseArg !== undefined) continue;
    let isGiven = false;
    command.on(`option:${option.name()}`, () => {
      if (isGiven)
        throw new Failure(`Give ${option.long} once, and separate its items with commas.`, EXIT_USAGE);
      isGiven = true;
    });
  }
  for (const subcommand of command.commands) refuseRepeatedLists(subcommand);
}
