/** The options of an HSM host, other than its settings. */

import { Option } from 'commander';
import { OWN_HARDWARE } from '../../../../custody/jurisdictions.ts';
import { type OptionsOf, optionGroup, setElsewhere } from '../../../terminal/options.ts';
import { parsePath } from '../../../terminal/path-argument.ts';
import { USER_HELP } from '../../key-store/options.ts';

const withSettings = setElsewhere<{ data: string; listen?: string }>();

/** Adds the options with which a machine registers itself in an account. */
export const addRegistrationOptions = optionGroup((command) =>
  withSettings(command)
    .option(
      '--profile <name>',
      'add this machine to the account of this profile; --listen then defaults to its address, port 2220',
    )
    .option(
      '--provider <name>',
      `with --profile: the hosting provider of this machine, or ${OWN_HARDWARE} if you own it`,
    )
    .option('--provider-law <laws>', 'the hosting provider’s jurisdiction, such as US')
    .option('--address <host>', 'with --profile: where the server reaches this machine, if not at --listen')
    .option(
      '--zones <zones>',
      'with --profile: the availability zones whose HSMs it runs, separated by commas (default: all)',
    ),
);

export type AddOptions = OptionsOf<typeof addRegistrationOptions>;

/** Adds the options for backups and their restore, except `--restore`. `lockholm init` has them too. */
export const addBackupOptions = optionGroup((command) =>
  command
    .addOption(
      new Option(
        '--recovery-key <file>',
        'for a tenant’s HSM host: send backups to the server, encrypted to this key; it is created if missing (default: ~/lockholm-secrets/recovery-key.txt)',
      )
        .argParser(parsePath)
        .conflicts(['backupFolder', 'backupToServer']),
    )
    .addOption(
      new Option(
        '--backup-folder <folder>',
        'for a tenant’s HSM host: write backups to this folder instead of sending them to the server',
      )
        .argParser(parsePath)
        .conflicts('backupToServer'),
    )
    .option(
      '--backup-to-server',
      'for the operator’s HSM host: send backups to the server without a recovery key',
    )
    .option(
      '--from <folder>',
      'restore a server from this run of an off-site backup, or a tenant’s HSMs from the backups in this folder instead of the server’s',
      parsePath,
    )
    .option('--user <name>', `when restoring a tenant’s HSMs: ${USER_HELP}`)
    .option('--yes', 'with --stolen, or when restoring a tenant’s HSMs: do not ask for confirmation'),
);

export const addRecoveryOptions = optionGroup((command) =>
  addBackupOptions(command).option(
    '--restore <secrets>',
    'with --profile: replace a lost machine, using the secrets in this folder',
    parsePath,
  ),
);

export type RecoveryOptions = OptionsOf<typeof addRecoveryOptions>;
