/**
 * Tracks what a multi-step command has changed so far, so that a failure can report what it left behind.
 *
 * A step calls `recordChange` as soon as its change has taken effect. The records are printed after
 * the error, whichever later step failed. A command that succeeds prints none of them.
 */

import { printable } from '@lockholm/base/text/printable';
import type { Command } from 'commander';
import { printNotice } from './output.ts';

const changes = new Map<string, string>();

/**
 * Records the current state of `subject`, replacing any earlier one. Together they form a sentence, such as
 * "The key 1234" and "has no alias." If necessary, the state also explains how to finish or undo the change.
 */
export function recordChange(subject: string, state: string): void {
  changes.set(subject, state);
}

/** When the result is disposed, prints the records to standard error if the command's action has thrown. */
export function reportPartialChanges(program: Command): Disposable {
  program.hook('postAction', () => changes.clear());
  return {
    [Symbol.dispose]() {
      if (changes.size > 0) printNotice('The command did not finish. It left behind:');
      for (const [subject, state] of changes) printNotice(printable(`  ${subject} ${state}`));
    },
  };
}
