/** The options of `lockholm custody aws`. */

import { Option } from 'commander';
import { type OptionsOf, optionGroup } from '../../options.ts';
import { parsePath } from '../../path-argument.ts';
import { withDataFolder } from '../../program.ts';

const repeat = (value: string, earlier: readonly string[] = []): readonly string[] => [...earlier, value];
const LIVE = ['profile', 'role', 'organization', 'region'];

const addFlags = optionGroup((command) =>
  command
    .option('--profile <name>', "a profile of AWS's configuration; repeat it for several accounts", repeat)
    .option(
      '--role <arn>',
      'examine the account of this role, assumed with the profile; may be repeated',
      repeat,
    )
    .addOption(
      new Option(
        '--organization <role>',
        "examine all accounts of the profile's AWS Organization, through the role of this name in each",
      ).conflicts('role'),
    )
    .option('--region <name>', 'examine only this Region, not all enabled ones; may be repeated', repeat)
    .option(
      '--data <folder>',
      'data folder of a local server, whose profiles may use only access keys (LOCKHOLM_DATA; default: ./data)',
    )
    .option('--config <file>', 'its settings file (LOCKHOLM_CONFIG; default: ./lockholm.yaml)')
    .option(
      '--only <selector>',
      'judge only the resources that match arn:PATTERN, kind:KIND or tag:KEY=VALUE; may be repeated',
      repeat,
    )
    .option(
      '--except <selector>',
      'leave out the resources, keys and roles that match; may be repeated',
      repeat,
    )
    .option(
      '--baseline <file>',
      'show the changes since this saved file, and apply --fail-if only to what is new or worse',
      parsePath,
    )
    .option('--html <file>', 'write the report as a self-contained HTML page', parsePath)
    .option('--csv <file>', 'write a row for each resource and key', parsePath)
    .option('--json', 'print the whole report as JSON')
    .option('--save <file>', 'write what was kept of the answers, for --from', parsePath)
    .addOption(
      new Option('--from <file>', 'judge a saved file, without credentials')
        .argParser(parsePath)
        .conflicts([...LIVE, 'save']),
    )
    .addOption(new Option('--demo', 'show the report of a made-up account').conflicts([...LIVE, 'from']))
    .option(
      '--fail-if <condition>',
      'exit with 3 only for this level (for-ever, for-now) or kind of finding (cheap-way, imported, unencrypted, public, other-accounts, key-at-risk), and with 4 if it cannot be excluded; may be repeated',
      repeat,
    )
    .addOption(
      new Option('--print-policy', 'print the least IAM policy that this command needs').conflicts([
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

/** The options that choose the accounts and Regions to read. */
export type LiveOptions = Pick<AwsOptions, 'profile' | 'role' | 'organization' | 'region' | 'data'>;
