import { type Command, Option } from 'commander';
import { EXIT_USAGE, Failure } from '../failure.ts';
import { parsePath } from '../path-argument.ts';

/** Adds the options that choose the profile and the credentials file for a new access key. */
export const addKeyOptions = (command: Command): Command =>
  command
    .addOption(
      new Option('--profile <name>', 'name of the profile (default: lockholm-<account>)').conflicts(
        'request',
      ),
    )
    .addOption(
      new Option('--profile-file <file>', 'add the key to this file of AWS credentials instead of showing it')
        .argParser(parsePath)
        .conflicts('request'),
    );

/** Keeps a private key that is given by mistake from being sent to the server, or repeated in the error. */
export function parseRecipient(given: string): string {
  if (/^age1[a-z0-9]+$/.test(given)) return given;
  throw new Failure('An age recipient begins with age1. To print yours: age-keygen -y KEY-FILE', EXIT_USAGE);
}
