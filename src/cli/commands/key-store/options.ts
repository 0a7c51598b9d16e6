/** The options of `key-store connect` and `key-store create`, which the steps of those commands read. */

import { HSM_PASSWORD } from '@lockholm/settings/hsm-variables';
import type { TaskOptions } from '../../client/task.ts';
import { ADMIN } from '../../hsm-client/cluster-profile.ts';
import { type OptionsOf, optionGroup } from '../../terminal/options.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { PIN_HELP } from '../hsm/device/login.ts';
import { addLocationOptions, addMachineOptions } from './machine-options.ts';

const PASSWORD_HELP = `a file with the administrator’s password, or - to read a line from standard input (default: the saved file, ${HSM_PASSWORD}, or a prompt)`;

/** The help of `--user`, for commands that take the other secrets from a folder. */
export const USER_HELP = `the name of an HSM administrator (default: ${ADMIN})`;

export const addAdminOptions = optionGroup((command) =>
  addLocationOptions(
    command
      .option('--user <name>', 'the name of the HSM administrator', ADMIN)
      .option('--password-file <file>', PASSWORD_HELP),
  ),
);

export const addClusterOptions = optionGroup((command) =>
  addMachineOptions(
    command.option(
      '--secrets <folder>',
      'where to write the key store’s secrets file (default: the recovery folder; on a machine that no restore replaces, ~/lockholm-secrets)',
      parsePath,
    ),
  )
    .option(
      '--device <name>',
      'generate and use the keys inside this hardware HSM (PKCS#11 token); see docs/kms/hardware-hsms.md',
    )
    .option('--pin-file <file>', PIN_HELP)
    .option('--password-file <file>', `when resuming an interrupted run: ${PASSWORD_HELP}`),
);

export type ClusterOptions = TaskOptions & OptionsOf<typeof addClusterOptions>;
