/** Reads the new password of a user. */
import type { Command } from 'commander';
import { HSM_NEW_PASSWORD } from '../../server/settings/hsm-variables.ts';
import { passwordOption, readSecret } from './secrets.ts';

export interface NewPasswordOptions {
  readonly newPasswordFile?: string;
  readonly password?: string;
}

/** Adds `--new-password-file`. */
export const addNewPasswordOptions = (command: Command): Command =>
  command
    .addOption(passwordOption('newPasswordFile'))
    .option(
      '--new-password-file <file>',
      `the new password, or - for a further line of standard input (${HSM_NEW_PASSWORD}; default: prompt)`,
    );

/** Reads the new password from a file or the environment, or else prompts for it twice. */
export const newPassword = (
  { newPasswordFile: file, password: argument }: NewPasswordOptions,
  user: string,
): Promise<string> =>
  readSecret({
    name: 'new password',
    option: '--new-password-file',
    file,
    argument,
    variable: HSM_NEW_PASSWORD,
    question: `New password for ${user} (7 to 32 characters)`,
    twice: true,
  });
