import { type Command, Option } from 'commander';
import { parsePath } from '../path-argument.ts';

const repeat = (value: string, earlier: readonly string[] = []): readonly string[] => [...earlier, value];
const LIVE = ['profile', 'role', 'region'];

/** The code of this command is loaded when it runs, so that the others start no slower. */
export function registerAws(custody: Command): void {
  custody
    .command('aws')
    .summary('who can read your data in real AWS accounts')
    .description(
      'Report whether AWS, a government through AWS, or an outsider can read the data in your AWS accounts. It only reads settings, and needs no server. Unless --demo or --fail-if is given, it exits with 3 if AWS can read some data, and with 4 if that is not known.',
    )
    .option('--profile <name>', "a profile of AWS's configuration; repeat it for several accounts", repeat)
    .option(
      '--role <arn>',
      'examine the account of this role, assumed with the profile; may be repeated',
      repeat,
    )
    .option('--region <name>', 'examine only this Region, not all enabled ones; may be repeated', repeat)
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
      ]),
    )
    .action(async (options) => (await import('./aws/run.ts')).runAws(options));
}
