/** The options of `lockholm custody aws`. */

import { Option } from 'commander';
import { withDataFolder } from '../../../program/program.ts';
import { type OptionsOf, optionGroup } from '../../../terminal/options.ts';
import { parsePath } from '../../../terminal/path-argument.ts';

const repeat = (value: string, earlier: readonly string[] = []): readonly string[] => [...earlier, value];
/** The options that select real AWS accounts. They conflict with `--from` and `--demo`. */
const LIVE = ['profile', 'role', 'organization', 'region'];

const addFlags = optionGroup((command) =>
  command
    .option(
      '--profile <name>',
      'a profile from your AWS configuration; repeat it for several accounts',
      repeat,
    )
    .option(
      '--role <arn>',
      'assume this role with the profile, and examine its account; may be repeated',
      repeat,
    )
    .addOption(
      new Option(
        '--organization <role>',
        'examine all accounts of the profile’s AWS Organization, by assuming the role with this name in each',
      ).conflicts('role'),
    )
    .option(
      '--region <name>',
      'examine only this Region, instead of all enabled Regions; may be repeated',
      repeat,
    )
    .option(
      '--data <folder>',
      'the data folder of a local Lockholm server, whose profiles may use only access keys (LOCKHOLM_DATA; default: ./data)',
    )
    .option('--config <file>', 'that server’s configuration file (LOCKHOLM_CONFIG; default: ./lockholm.yaml)')
    .option(
      '--only <selector>',
      'evaluate only the resources that match arn:PATTERN, kind:KIND or tag:KEY=VALUE; may be repeated',
      repeat,
    )
    .option(
      '--except <selector>',
      'exclude the resources, keys and roles that match; may be repeated',
      repeat,
    )
    .option(
      '--baseline <file>',
      'show the changes since this saved file, and apply --fail-if only to what is new or worse',
      parsePath,
    )
    .option('--html <file>', 'write the report as a self-contained HTML page', parsePath)
    .option('--csv <file>', 'write a CSV file with a row for each resource and key', parsePath)
    .option('--json', 'print the whole report as JSON')
    .option(
      '--save <file>',
      'save the data collected from AWS to this file, for --from or --baseline',
      parsePath,
    )
    .addOption(
      new Option('--from <file>', 'evaluate a file from --save; this needs no credentials')
        .argParser(parsePath)
        .conflicts([...LIVE, 'save']),
    )
    .addOption(new Option('--demo', 'show the report for a fictional account').conflicts([...LIVE, 'from']))
    .option(
      '--fail-if <condition>',
      'exit with 3 only for this level of access (permanently, until-revoked) or kind of finding (exported-from-cloudhsm, imported, unencrypted, public, other-accounts, key-at-risk), and with 4 if it cannot be ruled out; may be repeated',
      repeat,
    )
    .addOption(
      new Option('--print-policy', 'print the least-privilege IAM policy for this command').conflicts([
        'html',
        'csv',
        'save',
        'from',
        'demo',
        'failIf',
        'only',
        'except',
        'baseline',
      ]),
    ),
);

export const addAwsOptions = optionGroup((command) => withDataFolder(addFlags(command)));

export type AwsOptions = OptionsOf<typeof addAwsOptions>;
