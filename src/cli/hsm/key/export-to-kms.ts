import { type Command, Option } from 'commander';
import { addProfileOptions } from '../../api-profile.ts';
import { Failure } from '../../failure.ts';
import { parseAlias } from '../../key/alias.ts';
import { printNotice } from '../../output.ts';
import { addLoginOptions } from '../login.ts';
import { ask } from '../prompt.ts';
import { exportWarning } from './export-warning.ts';
import { FILTER, parseFilter } from './key-filter.ts';

export function registerExportToKms(key: Command): void {
  const command = key
    .command('export-to-kms')
    .argument('<alias>', 'the name of the KMS key', parseAlias)
    .description(
      'copy an extractable key into KMS, where the HSMs no longer protect it: docs/use/hsm-to-kms.md',
    )
    .requiredOption('--filter <filter>', `the key to export: ${FILTER}`, parseFilter)
    .addOption(
      new Option(
        '--key-usage <usage>',
        'the usage of a key pair in KMS (default: SIGN_VERIFY if it may sign)',
      ).choices(['SIGN_VERIFY', 'ENCRYPT_DECRYPT', 'KEY_AGREEMENT']),
    )
    .option('--yes', 'export it without being asked');
  addProfileOptions(addLoginOptions(command)).action(
    async (alias, options) => {
      printNotice(exportWarning());
      const answer = options.yes
        ? 'yes'
        : await ask('Export the key? (yes or no) ', 'Nothing was exported. To accept this, add --yes.');
      if (answer.trim() !== 'yes') throw new Failure('Nothing was exported.');
      // The other commands of the group do not need the client of KMS, which is slow to load.
      await (await import('./kms-export.ts')).exportToKms(alias, options);
    },
  );
}
