import type { Command } from 'commander';
import { addAwsOptions } from './options.ts';

/**
 * Registers `lockholm custody aws`. The implementation is loaded only when the command runs, so that it does
 * not slow down the start of other commands.
 */
export function registerAws(custody: Command): void {
  const command = custody
    .command('aws')
    .summary('Report who can read the data in your AWS accounts')
    .description(
      'Report whether AWS, a government through AWS, or an outsider can read the data in your AWS accounts. It only reads settings, and needs no server. Unless --demo or --fail-if is given, it exits with 3 if AWS can read some data, and with 4 if that is not known.',
    );
  addAwsOptions(command).action(async (options) => (await import('./run.ts')).runAws(options));
}
