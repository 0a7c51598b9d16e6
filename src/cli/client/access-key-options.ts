/**
 * The options and argument parsers that the `account` commands share for delivering new access keys. A *join
 * file* packages the keys with the server's URL, for the account's owner to pass to `lockholm login`.
 */
import { Option } from 'commander';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { optionGroup } from '../terminal/options.ts';
import { parsePath } from '../terminal/path-argument.ts';

/** Adds the options that say where a new access key goes. */
export const addKeyOptions = optionGroup((command) =>
  command
    .addOption(
      new Option(
        '--out <file>',
        'write a join file for the owner’s lockholm login, instead of printing the access key',
      )
        .argParser(parsePath)
        .conflicts(['request', 'profile', 'profileFile']),
    )
    .option(
      '--url <url>',
      'the server URL to put in the join file (default: the server’s own name and port)',
      parseEndpoint,
    )
    .option(
      '--ca <file>',
      'the CA certificate to put in the join file, if the URL has a private CA that the server does not know',
      parsePath,
    )
    .addOption(
      new Option('--profile <name>', 'name of the profile (default: lockholm-<account>)').conflicts(
        'request',
      ),
    )
    .addOption(
      new Option(
        '--profile-file <file>',
        'add the access key to this AWS credentials file, instead of printing it',
      )
        .argParser(parsePath)
        .conflicts('request'),
    ),
);

/**
 * Parses a server's URL, and returns its origin. Throws Failure if the URL has anything else, such as a path.
 */
export function parseEndpoint(given: string): string {
  const url = URL.parse(given);
  if (url?.protocol.startsWith('http') && url.href === `${url.origin}/`) return url.origin;
  throw new Failure(
    'The server’s URL must be like https://keys.example.com:4566, without a path.',
    EXIT_USAGE,
  );
}

/**
 * Checks that the argument is an age public key. A private key that is given by mistake is neither sent to
 * the server nor repeated in the error.
 */
export function parseRecipient(given: string): string {
  const recipient = given.trimEnd();
  if (/^age1[a-z0-9]+$/.test(recipient)) return recipient;
  throw new Failure('An age recipient begins with age1. To print yours: age-keygen -y KEY-FILE', EXIT_USAGE);
}
