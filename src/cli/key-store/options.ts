/** The options of `key-store connect` and `key-store create`, which the steps of those commands read. */
import { HSM_PASSWORD } from '../../server/settings/hsm-variables.ts';
import { ADMIN } from '../hsm/cluster-profile.ts';
import { PIN_HELP } from '../hsm/device/login.ts';
import { type OptionsOf, optionGroup } from '../options.ts';
import { parsePath } from '../path-argument.ts';
import type { TaskOptions } from '../task.ts';
import { addMachineOptions } from './machine-options.ts';

const PASSWORD_HELP = `the administrator’s password, or - for a line of standard input (default: the saved file, ${HSM_PASSWORD}, or a prompt)`;

/** For commands that take the other secrets from a folder. */
export const USER_HELP = `an administrator of the HSMs (default: ${ADMIN})`;

export const addAdminOptions = optionGroup((command) =>
  command
    .option('--user <name>', 'an administrator of the HSMs', ADMIN)
    .option('--password-file <file>', PASSWORD_HELP),
);

export type AdminOptions = TaskOptions & Partial<OptionsOf<typeof addAdminOptions>>;

export const addClusterOptions = optionGroup((command) =>
  addMachineOptions(
    command.option(
      '--secrets <folder>',
      'where to write the store’s file of secrets (default: ~/lockholm-secrets)',
      parsePath,
    ),
  )
    .option(
      '--device <name>',
      'generate and use its keys inside this PKCS#11 device: docs/kms/hardware-hsms.md',
    )
    .option('--pin-file <file>', PIN_HELP)
    .option('--password-file <file>', `when continuing: ${PASSWORD_HELP}`),
);

export type ClusterOptions = TaskOptions & OptionsOf<typeof addClusterOptions>;
