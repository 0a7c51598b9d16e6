import { Failure } from './failure.ts';
import { askHidden } from './prompt.ts';
import { nextLine } from './secret-input.ts';

/** Prompts for the code of an MFA device. Without a terminal, it reads a line of standard input. */
export async function askMfaCode(device: string): Promise<string> {
  const instead = `The profile needs the MFA code of ${device}: use a terminal, or give it on standard input.`;
  const code = process.stdin.isTTY ? await askHidden(`MFA code for ${device}: `, instead) : await nextLine();
  if (!code?.trim()) throw new Failure(instead);
  return code.trim();
}
