import type { EncryptionContext } from '@lockholm/base/aws/encryption-context';
import { InvalidArgumentError } from 'commander';
import { type OptionsOf, optionGroup } from '../../../terminal/options.ts';
import { addSourceOptions } from '../options.ts';

function addPair(given: string, before: EncryptionContext = {}): EncryptionContext {
  const end = given.indexOf('=');
  if (end < 1) throw new InvalidArgumentError('It takes KEY=VALUE.');
  return { ...before, [given.slice(0, end)]: given.slice(end + 1) };
}

/** Adds the options of `lockholm migrate ciphertexts`. */
export const addCiphertextOptions = optionGroup((command) =>
  addSourceOptions(command)
    .option('--stdin', 'read ciphertexts from standard input, a line of JSON for each')
    .option(
      '--context <key=value>',
      'a pair of the encryption context that the files do not store; may be repeated',
      addPair,
    ),
);

export type CiphertextOptions = OptionsOf<typeof addCiphertextOptions>;
