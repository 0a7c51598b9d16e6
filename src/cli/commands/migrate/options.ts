/** The options that the commands of `lockholm migrate` share. */

import type { KeyMapping } from '@lockholm/migration/source';
import { InvalidArgumentError } from 'commander';
import { addServerOptions } from '../../program/program.ts';
import { type OptionsOf, optionGroup } from '../../terminal/options.ts';

function addMapping(given: string, before: readonly KeyMapping[] = []): readonly KeyMapping[] {
  const [, source, destination] = /^([^=]+)=([^=]+)$/.exec(given) ?? [];
  if (source === undefined || destination === undefined)
    throw new InvalidArgumentError('It takes SOURCE_KEY=KEY.');
  if (before.some((mapping) => mapping.source === source))
    throw new InvalidArgumentError('That source key is already mapped.');
  return [...before, { source, destination }];
}

/** Adds the options that select the source and the destination, and map their KMS keys. */
export const addSourceOptions = optionGroup((command) =>
  addServerOptions(
    command
      .requiredOption(
        '--source-profile <name>',
        'the profile of the source; a profile without endpoint_url means AWS',
      )
      .option('--profile <name>', 'the profile of the destination account on Lockholm')
      .option('--endpoint-url <url>', 'the destination server’s URL (default: the profile’s endpoint_url)')
      .option(
        '--map-key <source-key=key>',
        'use this KMS key here in place of that key of the source; may be repeated',
        addMapping,
      ),
  ),
);

export type SourceOptions = OptionsOf<typeof addSourceOptions>;
