/** The command-line options of `lockholm migrate`. */

import { InvalidArgumentError, Option } from 'commander';
import { addServerOptions } from '../../program/program.ts';
import { type OptionsOf, optionGroup } from '../../terminal/options.ts';
import { parsePath } from '../../terminal/path-argument.ts';

const repeat = (given: string, before: readonly string[] = []): readonly string[] => [...before, given];

function addAccount(given: string, before?: readonly string[]): readonly string[] {
  if (!/^\d{12}$/.test(given)) throw new InvalidArgumentError('It takes the twelve digits of an account.');
  return repeat(given, before);
}

function addPair(
  given: string,
  before: Readonly<Record<string, string>> = {},
): Readonly<Record<string, string>> {
  const end = given.indexOf('=');
  if (end < 1) throw new InvalidArgumentError('It takes KEY=VALUE.');
  return { ...before, [given.slice(0, end)]: given.slice(end + 1) };
}

/** Adds the options of `lockholm migrate`. */
export const addMigrateOptions = optionGroup((command) =>
  addServerOptions(
    command
      .requiredOption(
        '--from <profile>',
        'the profile of the source account; a profile without endpoint_url means AWS',
      )
      .option('--profile <name>', 'the profile of the destination account on Lockholm')
      .option('--endpoint-url <url>', 'the destination server’s URL (default: the profile’s endpoint_url)')
      .option(
        '--only <selector>',
        'copy only the buckets that match arn:PATTERN, kind:KIND or tag:KEY=VALUE; may be repeated',
        repeat,
      )
      .option(
        '--except <selector>',
        'leave out the buckets, keys and identities that match; may be repeated',
        repeat,
      )
      .option('--region <name>', 'copy keys and buckets of this Region only; may be repeated', repeat)
      .option('--plan', 'show the plan, and change nothing')
      .option('--cutover', 'make a last pass, compare both sides, and open the keys and buckets')
      .option(
        '--compare-details',
        'also compare the encryption, tags, ACLs and locks of every copied version',
      )
      .option('--yes', 'do not ask before the copy; this accepts none of the plan’s decisions')
      .option('--accept <id>', 'agree to this decision of the plan; may be repeated', repeat)
      .option(
        '--policies <folder>',
        'use your edited versions of the policies that cannot be translated, and write the proposals here',
        parsePath,
      )
      .option(
        '--keep-account <number>',
        'keep Allows, grants and key ARNs of this account, which has the same owner here; may be repeated',
        addAccount,
      )
      .option('--key-store <name>', 'create the encryption keys in the HSMs of this key store')
      .addOption(
        new Option('--scan <folder>', 'also adopt the ciphertexts in these files; may be repeated').argParser(
          (given, before: readonly string[] | undefined) => repeat(parsePath(given), before),
        ),
      )
      .option(
        '--context <key=value>',
        'the encryption context of files that do not store theirs; repeat it for each pair',
        addPair,
      )
      .option('--stdin', 'also adopt the ciphertexts on standard input, a line of JSON for each')
      .option(
        '--version-ids <file>',
        'write the old and new id of each version to this file, as CSV',
        parsePath,
      ),
  ),
);

export type MigrateOptions = OptionsOf<typeof addMigrateOptions>;
