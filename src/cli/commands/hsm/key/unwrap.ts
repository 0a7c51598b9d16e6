/** `lockholm hsm key unwrap`: imports a wrapped key into the HSMs. */

import type { HsmConnection } from '@lockholm/keys/hsm/client';
import { type Mechanism, wrapMechanismsByName } from '@lockholm/keys/hsm/protocol/mechanisms';
import { wrapMechanisms } from '@lockholm/keys/hsm/protocol/values';
import { CKK, CKO } from '@lockholm/keys/pkcs11/constants';
import { type Command, Option } from 'commander';
import { setAnswerAction } from '../../../hsm-client/answer.ts';
import { addDataOptions, readData } from '../../../hsm-client/data.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { namesOf, type OptionsOf, optionGroup } from '../../../terminal/options.ts';
import { describeKey, keyAnswer } from './describe.ts';
import { filterOption, findOne, hasAttribute } from './key-filter.ts';
import { registerWrappings } from './mechanisms.ts';
import { addNewKeyOptions, newKeyFields, newKeyTemplate, templateOption } from './new-key.ts';

const typeClasses = {
  aes: { CLASS: CKO.SECRET_KEY, KEY_TYPE: CKK.AES },
  'generic-secret': { CLASS: CKO.SECRET_KEY, KEY_TYPE: CKK.GENERIC_SECRET },
  'rsa-private': { CLASS: CKO.PRIVATE_KEY, KEY_TYPE: CKK.RSA },
  'ec-private': { CLASS: CKO.PRIVATE_KEY, KEY_TYPE: CKK.EC },
  'ed25519-private': { CLASS: CKO.PRIVATE_KEY, KEY_TYPE: CKK.EC_EDWARDS },
} as const;

const addUnwrapOptions = optionGroup((command) => {
  const withOwn = command
    .addOption(filterOption('--filter', 'the key that unwraps it').makeOptionMandatory())
    .addOption(
      new Option('--key-type-class <type>', 'the type of the wrapped key')
        .choices(namesOf(typeClasses))
        .default('aes'),
    )
    .addOption(templateOption('derive'));
  return addDataOptions(addLoginOptions(addNewKeyOptions(withOwn)), 'the wrapped key');
});

type Options = OptionsOf<typeof addUnwrapOptions>;

export function registerUnwrap(key: Command): void {
  const group = key
    .command('unwrap')
    .summary('Import a wrapped key')
    .description('Import a wrapped key. The HSM records that the key has existed outside the cluster.');
  registerWrappings(group, (command, mechanismOf) => {
    setAnswerAction(addUnwrapOptions(command), async (options) => {
      const wrapped = await readData('--data', options.inlineData, options.dataPath);
      return withUserSession(options, async ({ connection }) => {
        const { handle: wrappingHandle } = await findOne(
          connection,
          options.filter,
          'wrapping key',
          hasAttribute('unwrap'),
        );
        const handle = await unwrap(
          connection,
          { wrapped, wrappingHandle, mechanism: mechanismOf(options) },
          options,
        );
        return keyAnswer(await describeKey(connection, handle));
      });
    });
  });
}

/**
 * Unwraps the key, and returns its handle. A key for a custom key store uses the call `unwrapKey`, because
 * the general call `unwrapObject` cannot create such a key.
 */
async function unwrap(
  connection: HsmConnection,
  request: { wrapped: Buffer; wrappingHandle: string; mechanism: Mechanism },
  options: Options,
): Promise<string> {
  const { usage, attributes, keyTypeClass } = options;
  if (usage === 'kms' && attributes === undefined && keyTypeClass === 'aes') {
    const mechanism = wrapMechanisms.findIndex(
      (name) => wrapMechanismsByName[name].type === request.mechanism.type,
    );
    return (await connection.call('unwrapKey', { ...request, mechanism, ...newKeyFields(options) })).key
      .handle;
  }
  const fixed = typeClasses[keyTypeClass];
  const template = newKeyTemplate(options, fixed, fixed.CLASS === CKO.SECRET_KEY);
  return (await connection.call('unwrapObject', { ...request, template })).handle;
}
