import type { Command } from 'commander';
import { Failure } from '../../failure.ts';
import { parseAlias } from '../../key/alias.ts';
import { printNotice } from '../../output.ts';
import { ask } from '../prompt.ts';
import { addExportOptions } from './export-options.ts';
import { exportWarning } from './export-warning.ts';

export function registerExportToKms(key: Command): void {
  const command = key
    .command('export-to-kms')
    .argument('<alias>', 'the alias of the new KMS key', parseAlias)
    .summary('Export an extractable key from the HSMs to KMS')
    .description(
      'Export an extractable key from the HSMs to KMS. The HSMs do not protect the copy in KMS. See docs/kms/exporting-from-cloudhsm.md.',
    );
  addExportOptions(command).action(async (alias, options) => {
    printNotice(exportWarning());
    const answer = options.yes
      ? 'yes'
      : await ask('Export the key? (yes or no) ', 'Nothing was exported. To accept this, add --yes.');
    if (answer.trim() !== 'yes') throw new Failure('Nothing was exported.');
    // The other commands of the group do not need the client of KMS, which is slow to load.
    await (await import('./kms-export.ts')).exportToKms(alias, options);
  });
}
