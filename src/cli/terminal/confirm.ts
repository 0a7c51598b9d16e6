import { Failure } from './failure.ts';
import { printNotice } from './output.ts';
import { askYesOrNo } from './prompt.ts';

/**
 * Prints the effects of an action, and asks for confirmation unless `--yes` was given.
 * @param instead The error message if there is no terminal to ask on.
 * @throws Failure if the user does not agree.
 */
export async function confirm(
  effects: readonly string[],
  question: string,
  yes: boolean | undefined,
  instead = 'Nothing was changed. To continue, add --yes.',
): Promise<void> {
  printNotice(effects.join('\n'));
  if (yes) return;
  if (!(await askYesOrNo(`${question} Type yes: `, instead))) throw new Failure('Nothing was changed.');
}
