/**
 * `lockholm login`: creates AWS CLI profiles, either by single sign-on at a server's URL, or from a join file
 * (a file with access keys that the operator hands to a new account's owner).
 */

import { type Command, InvalidArgumentError, Option } from 'commander';
import { requireProfileName } from '../../client/profile-file.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { addJoinOptions } from './join-options.ts';
import { originOf } from './origin.ts';
import { printCredentials } from './renew.ts';
import { listLogins } from './state.ts';

const defineCommand = (program: Command) =>
  addJoinOptions(
    program
      .command('login')
      .description(
        'Sign in and create profiles for the AWS CLI and lockholm. With a URL, you sign in with single sign-on, and get a self-renewing ' +
          'profile for each of your roles. With a join file from the operator, you get a profile with an access key.',
      )
      .argument(
        '[url|file]',
        'the server URL, such as https://keys.example.com:4566; or a join file, or - for standard input (default: repeat the last sign-in)',
      )
      .option(
        '--profile <name>',
        'the prefix of the profile names, as in NAME-ROLE (default: the first label of the host name); with a join file, the profile name (default: the account)',
        requireProfileName,
      )
      .optionsGroup('With a URL:')
      .option(
        '--fingerprint <sha256>',
        'trust the server’s private CA if it has this fingerprint',
        toFingerprint,
      )
      .option(
        '--account <number>',
        'create profiles for the roles of this account (default: the company’s account)',
      )
      .option('--device', 'show a code to enter in a browser on another machine')
      .addOption(
        new Option('--port <number>', 'the localhost port for the browser’s redirect (default: 4568)')
          .argParser(toPort)
          .conflicts('device'),
      )
      .option('--yes', 'at the first login, accept the identity provider and client that the server names')
      .addOption(
        new Option('--credentials <role>', 'print the credentials of ACCOUNT/ROLE for a profile').hideHelp(),
      ),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerLogin(program: Command): void {
  defineCommand(program).action(async (source, options) => {
    const { code, trustSender, newKey, identity, url, ca, json, profile: _, ...forUrl } = options;
    const hasFileFlag = (code ?? trustSender ?? newKey ?? identity ?? url ?? ca ?? json) !== undefined;
    if (!hasFileFlag && !isFileName(source)) return signInAt(source, options);
    if (source?.includes('://') || Object.keys(forUrl).length > 0)
      throw new Failure(
        'Give either a URL or a join file, each with its own options: see --help.',
        EXIT_USAGE,
      );
    if (newKey ? source !== undefined : !source)
      throw new Failure('Give either the file from the operator, or --new-key.', EXIT_USAGE);
    const { join, showRecipient } = await import('./join.ts');
    return source === undefined ? showRecipient() : join(source, options);
  });
}

/**
 * Whether the argument names a join file and not a server. The result depends only on the argument's syntax,
 * and not on whether such a file exists. Otherwise an attacker could plant a file named like a server, and
 * give the user a profile of the attacker's account.
 */
const isFileName = (given = ''): boolean =>
  !given.includes('://') && /^-$|^(?:\.{0,2}|[A-Za-z]:)[/\\]|\.(?:join|json)$/.test(given);

async function signInAt(url: string | undefined, options: Options): Promise<void> {
  const { fingerprint, yes, credentials, ...given } = options;
  const last = url === undefined ? (await listLogins())[0] : undefined;
  const origin = last?.server.origin ?? originOf(url);
  if (credentials !== undefined) return printCredentials(origin, credentials);
  const { signIn } = await import('./sign-in.ts');
  const choices = { ...last?.choices, ...given };
  // `--device` and `--port` conflict, so either flag replaces the other if that was saved from the last
  // login.
  if (given.device) delete choices.port;
  if (given.port !== undefined) delete choices.device;
  await signIn({ origin, fingerprint, choices, yes });
}

/** Parses a SHA-256 fingerprint. Also accepts the form that `openssl` prints, in capitals and with colons. */
function toFingerprint(given: string): string {
  const digits = given.replaceAll(':', '').toLowerCase();
  if (Buffer.from(digits, 'hex').length === 32 && digits.length === 64) return digits;
  throw new InvalidArgumentError('It takes 64 hexadecimal digits: copy the whole line from the operator.');
}

function toPort(given: string): number {
  const port = Number(given);
  if (given !== '' && Number.isInteger(port) && port >= 0 && port <= 65_535) return port;
  throw new InvalidArgumentError('It takes a number up to 65535, or 0 for any free port.');
}
