import { Failure } from './failure.ts';
import { askHidden } from './prompt.ts';
import { nextLine } from './secret-input.ts';

/** Prompts for the code of an MFA device. Without a terminal, it reads a line of standard input. */
export async function askMfaCode(device: string): Promise<string> {
  const instead = `The profile needs the MFA code of ${device}: use a terminal, or give it on standard input.`;
  const code = process.stdin.isTTY
    ? await askHidden(`MFA code for ${device}: `, instead, parseCode)
    : await nextLine();
  if (!code?.trim()) throw new Failure(instead);
  return code.trim();
}

function parseCode(answer: string): string {
  if (!/^[0-9]{6}$/.test(answer.trim())) throw new Error('An MFA code has six digits.');
  return answer;
}
