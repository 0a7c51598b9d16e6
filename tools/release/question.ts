import { ask, askOnControllingTerminal, terminal } from '../../src/cli/terminal/prompt.ts';
import { Failure } from '../bootstrap/project.mjs';

/** Rejects with Failure unless a person types `word`. No flag and no pipe can answer. */
export async function requireWord(question: string, word: string, otherwise: string): Promise<void> {
  if (!terminal.input.isTTY) askOnControllingTerminal();
  if (!terminal.input.isTTY) throw new Failure(`${question}\nThe answer needs a terminal. ${otherwise}`);
  const answer = await ask(`\n${question} Type ${word}: `, otherwise, String).catch(() => '');
  if (answer !== word) throw new Failure(otherwise);
}
