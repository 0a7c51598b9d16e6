/** The options of `lockholm hsm key export-to-kms`. */

import { Option } from 'commander';
import { addProfileOptions } from '../../../client/api-profile.ts';
import { addLoginOptions } from '../../../hsm-client/login.ts';
import { type OptionsOf, optionGroup } from '../../../terminal/options.ts';
import { FILTER, parseFilter } from './key-filter.ts';

export const addExportOptions = optionGroup((command) =>
  addProfileOptions(
    addLoginOptions(
      command
        .requiredOption('--filter <filter>', `the key to export: ${FILTER}`, parseFilter)
        .addOption(
          new Option(
            '--key-usage <usage>',
            'the usage of a key pair in KMS (default: SIGN_VERIFY if it may sign)',
          ).choices(['SIGN_VERIFY', 'ENCRYPT_DECRYPT', 'KEY_AGREEMENT']),
        )
        .option('--yes', 'do not ask for confirmation'),
    ),
  ),
);

export type ExportOptions = OptionsOf<typeof addExportOptions>;
