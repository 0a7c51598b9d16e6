/** The options of an HSM host, other than its settings. */

import { Option } from 'commander';
import { addExposeOption } from '../../../hsm-client/expose-option.ts';
import { type OptionsOf, optionGroup } from '../../../terminal/options.ts';
import { parsePath } from '../../../terminal/path-argument.ts';
import { USER_HELP } from '../../key-store/options.ts';

/** Adds the options of `lockholm init` for backups and their restore, except `--restore`. */
export const addBackupOptions = optionGroup((command) =>
  addExposeOption(command)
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

/** `restore` is the folder with the secrets of a lost machine. */
export type RecoveryOptions = OptionsOf<typeof addBackupOptions> & { readonly restore?: string };
