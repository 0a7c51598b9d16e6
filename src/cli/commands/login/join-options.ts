/**
 * The options of `lockholm login FILE`, which creates profiles from a join file (a file with an account's
 * access keys, from the operator). They are separate from join.ts, so that single sign-on does not load that
 * file.
 */
import { Option } from 'commander';
import { parseEndpoint } from '../../client/access-key-options.ts';
import { type OptionsOf, optionGroup } from '../../terminal/options.ts';
import { parsePath } from '../../terminal/path-argument.ts';

export const addJoinOptions = optionGroup((command) =>
  command
    .optionsGroup('With a join file:')
    .option('--code <code>', 'on a server with custodians: the join code that a custodian gave you')
    .addOption(
      new Option(
        '--trust-sender',
        'join without a code, although the sender of the file could then read your data',
      ).conflicts('code'),
    )
    .addOption(
      new Option(
        '--new-key',
        'create your age key if necessary, and print its public key, to which a join file or a seal share can be encrypted',
      ).conflicts(['code', 'trustSender', 'profile', 'identity', 'url', 'ca', 'json']),
    )
    .option(
      '--identity <file>',
      'the age private key that decrypts the join file (default: the key created by --new-key)',
      parsePath,
    )
    .option('--url <url>', 'the server URL, if it differs from the URL in the join file', parseEndpoint)
    .option('--ca <file>', 'the server’s CA certificate, if the join file does not include it', parsePath)
    .option('--json', 'print JSON'),
);

export type JoinOptions = OptionsOf<typeof addJoinOptions> & { readonly profile?: string };
