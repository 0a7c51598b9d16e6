/** Reads the new password of an HSM user. */

import { PASSWORD } from '@lockholm/keys/hsm/protocol/values';
import { HSM_NEW_PASSWORD } from '@lockholm/settings/hsm-variables';
import { type OptionsOf, optionGroup } from '../terminal/options.ts';
import { passwordOption } from '../terminal/secret-input.ts';
import { openReaderFor } from './login.ts';
import type { Selection } from './selection.ts';

/** Adds `--new-password-file`. */
export const addNewPasswordOptions = optionGroup((command) =>
  command
    .addOption(passwordOption('newPasswordFile'))
    .option(
      '--new-password-file <file>',
      `a file with the new password, or - to read the next line from standard input (${HSM_NEW_PASSWORD}; default: prompt)`,
    ),
);

export type NewPasswordOptions = OptionsOf<typeof addNewPasswordOptions>;

/** Throws if an HSM would refuse this as a new password. */
export function checkNewPassword(password: string): void {
  if (!PASSWORD.test(password)) throw new Error('A password must have 7 to 32 printable ASCII characters.');
}

/** Reads the new password from a file or the environment, or else prompts for it twice. */
export const newPassword = async (options: Selection & NewPasswordOptions, user: string): Promise<string> =>
  (await openReaderFor(options)).read({
    name: 'new password',
    option: '--new-password-file',
    file: options.newPasswordFile,
    argument: options.password,
    variable: HSM_NEW_PASSWORD,
    question: `New password for ${user} (7 to 32 characters)`,
    twice: true,
    check: checkNewPassword,
  });
