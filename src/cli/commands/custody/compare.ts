/** `lockholm custody compare`: prints who could read the data with each encryption option. */

import { formatComparison } from '@lockholm/custody-report/present/terminal';
import type { Command } from 'commander';
import { addProfileOptions } from '../../client/api-profile.ts';
import { withTarget } from '../../client/command-line.ts';
import { callCustody, isTenant } from '../../client/custody-connection.ts';
import { addServerOptions } from '../../program/program.ts';
import { print, printJson } from '../../terminal/output.ts';

export function registerCompare(custody: Command): void {
  const command = custody
    .command('compare')
    .summary('Compare the encryption options by who can read the data')
    .description(
      'Compare the encryption options by who can read the data. Each option is evaluated for a new key on this server.',
    )
    .option('--details', 'also print the options’ names in commands, AWS’s prices, and all assumptions');
  addServerOptions(addProfileOptions(command)).action(async (options) => {
    const found = await callCustody(options, 'CompareEncryption', {});
    if (options.json) return printJson(found);
    const client = {
      isTenant: isTenant(options),
      completeCommand: (line: string) => withTarget(line, options),
    };
    print(formatComparison(found, process.stdout.columns || Infinity, options.details === true, client));
  });
}
