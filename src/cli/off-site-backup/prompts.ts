/** Reads the input of the three commands that enroll an off-site backup machine. */
import { messageOf } from '@lockholm/base/errors';
import { readText } from '../client/approval-files.ts';
import { completeAnswers } from '../setup/answers.ts';
import type { Answers, Question } from '../setup/questions.ts';
import { askHidden, askOnControllingTerminal, terminal } from '../terminal/prompt.ts';
import { refusal } from '../terminal/refusal.ts';
import { type CodeIssuer, parseEnrollmentCode } from './code.ts';

/**
 * Reads the other machine's enrollment code from the terminal or from standard input, and returns its public
 * key in Base64. The code is hostile input, so it is neither echoed nor repeated in an error. Rejects with
 * Failure.
 */
export async function askForKey(issuer: CodeIssuer): Promise<string> {
  const machine = issuer === 'server' ? 'server' : 'backup machine';
  const parse = (text: string): string => {
    const key = parseEnrollmentCode(issuer, text.trim());
    if (key !== undefined) return key;
    throw refusal(`That is not a code from the ${machine}. Its code is "${issuer}:" and 43 more characters.`);
  };
  if (terminal.input.isTTY) return askHidden(`Code from the ${machine}: `, '', parse);
  const text = await readText('-');
  askOnControllingTerminal();
  return parse(text);
}

/** Validates the answers in `flags`, and prompts for the missing ones. Rejects with Failure. */
export function askQuestions(questions: readonly Question[], flags: Answers): Promise<Answers> {
  const given: Record<string, string> = {};
  for (const { key, parse } of questions) {
    const flag = flags[key]?.trim();
    try {
      if (/\p{Cc}/u.test(flag ?? '')) throw new Error('it has a control character');
      if (flag) given[key] = parse(flag, process.cwd());
    } catch (error) {
      throw refusal(`--${key} is not valid: ${messageOf(error).replace(/\.$/, '')}.`);
    }
  }
  return completeAnswers(given, terminal, questions);
}
