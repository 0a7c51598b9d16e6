/**
 * The options and subcommands that select a PKCS #11 mechanism and its parameters, named as in cloudhsm-cli.
 */

import { type Hash, hashes, type Mechanism } from '@lockholm/keys/hsm/protocol/mechanisms';
import { CKM } from '@lockholm/keys/pkcs11/constants';
import { type Command, Option } from 'commander';
import { namesOf, type OptionsOf, optionGroup } from '../../../terminal/options.ts';

export const addHashOption = optionGroup((command) =>
  command.addOption(
    new Option('--hash-function <hash>', 'the hash function').choices(namesOf(hashes)).default('sha256'),
  ),
);

export const addMgfOption = optionGroup((command) =>
  command.addOption(
    new Option('--mgf <function>', 'the mask generation function (default: MGF1 with the same hash)').choices(
      namesOf(hashes).map((hash) => `mgf1-${hash}` as const),
    ),
  ),
);

export type HashOptions = Partial<OptionsOf<typeof addHashOption> & OptionsOf<typeof addMgfOption>>;

/** Returns the hash parameters of OAEP or PSS. */
export const hashParameters = ({ hashFunction = 'sha256', mgf = `mgf1-${hashFunction}` }: HashOptions) => ({
  hash: hashes[hashFunction].type,
  mgf: hashes[mgf.slice('mgf1-'.length) as Hash].mgf,
});

const wrappings = [
  { name: 'rsa-oaep', type: CKM.RSA_PKCS_OAEP, description: 'Use RSA-OAEP' },
  {
    name: 'rsa-aes',
    type: CKM.RSA_AES_KEY_WRAP,
    description: 'Use a temporary AES key that is wrapped with an RSA key',
  },
  { name: 'aes-no-pad', alias: 'aes-kw', type: CKM.AES_KEY_WRAP, description: 'Use AES key wrap (RFC 3394)' },
  {
    name: 'aes-zero-pad',
    alias: 'aes-kwp',
    type: CKM.AES_KEY_WRAP_KWP,
    description: 'Use AES key wrap with padding (RFC 5649)',
  },
];

/** Adds a subcommand for each wrapping mechanism. `complete` adds its other options and its action. */
export function registerWrappings(
  group: Command,
  complete: (command: Command<[], HashOptions>, mechanismOf: (options: HashOptions) => Mechanism) => void,
): void {
  for (const { name, alias, type, description } of wrappings) {
    const command = group.command(name).description(description);
    // The RSA mechanisms, which are those without an alias, take hash options.
    if (alias === undefined)
      complete(addMgfOption(addHashOption(command)), (options) => ({ type, ...hashParameters(options) }));
    else complete(command.alias(alias), () => ({ type }));
  }
}
