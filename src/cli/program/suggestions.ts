/** Suggests a flag for a mistyped one, in commands whose help leaves out most settings. */

import { nearest } from '@lockholm/base/text/did-you-mean';
import type { CommandUnknownOpts } from 'commander';

/** Matches commander's error for an unknown flag. Commander offers the flag's name in no other form. */
const UNKNOWN_OPTION = /^error: unknown option '(--[^=']+)/;

/** Makes the command suggest the nearest of all its flags. By itself, commander skips the hidden ones. */
export function suggestHiddenOptions(command: CommandUnknownOpts): void {
  const { outputError } = command.configureOutput();
  command.showSuggestionAfterError(false).configureOutput({
    outputError(text, write) {
      const given = UNKNOWN_OPTION.exec(text)?.[1];
      const flags = command.options.flatMap(({ long }) => long ?? []);
      const [best] = given === undefined ? [] : nearest(given, flags);
      outputError?.(best === undefined ? text : `${text}(Did you mean ${best}?)\n`, write);
    },
  });
}
