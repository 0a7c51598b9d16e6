/**
 * `lockholm hsm key generate-asymmetric-pair`: generates an RSA or elliptic curve key pair inside the HSMs.
 */

import { randomBytes } from '@lockholm/base/crypto/random';
import type { AttributeValues } from '@lockholm/keys/hsm/protocol/attributes';
import { CKM } from '@lockholm/keys/pkcs11/constants';
import { type Command, Option } from 'commander';
import { type Answer, setAnswerAction } from '../../../hsm-client/answer.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { parseCount } from '../../../hsm-client/number.ts';
import { namesOf, type OptionsOf, optionGroup } from '../../../terminal/options.ts';
import { print } from '../../../terminal/output.ts';
import { attributesOption, curveNames } from './attributes.ts';
import { describeKey, keyData, printKey } from './describe.ts';
import { safeTemplates, storedTemplate, type TemplateOptions, templateOption } from './new-key.ts';

type Options = OptionsOf<typeof addPairOptions> & TemplateOptions;

const ID_SIZE = 16;

export function registerGenerateAsymmetricPair(key: Command): void {
  const group = key.command('generate-asymmetric-pair').description('Generate a key pair inside the HSMs');
  const rsa = group
    .command('rsa')
    .description('Generate an RSA key pair')
    .option(
      '--modulus-size-bits <bits>',
      'the key size in bits: 2048 to 4096, in steps of 256',
      parseCount,
      2048,
    )
    .option(
      '--public-exponent <number>',
      'the public exponent: an odd number, at least 65537',
      parseCount,
      65_537,
    )
    .addOption(templateOption('unwrap'));
  setAnswerAction(addPairOptions(rsa), (options) =>
    generate(options, CKM.RSA_PKCS_KEY_PAIR_GEN, {
      MODULUS_BITS: options.modulusSizeBits,
      PUBLIC_EXPONENT: options.publicExponent,
    }),
  );
  const ec = group
    .command('ec')
    .description('Generate an elliptic curve key pair')
    .addOption(
      new Option('--curve <name>', 'the elliptic curve').choices(namesOf(curveNames)).makeOptionMandatory(),
    )
    .addOption(templateOption('derive'));
  setAnswerAction(addPairOptions(ec), (options) =>
    generate(options, options.curve === 'ed25519' ? CKM.EC_EDWARDS_KEY_PAIR_GEN : CKM.EC_KEY_PAIR_GEN, {
      EC_PARAMS: curveNames[options.curve],
    }),
  );
}

const addPairOptions = optionGroup((command) =>
  addLoginOptions(
    command
      .requiredOption('--public-label <label>', 'the label of the public key, which every user can see')
      .requiredOption(
        '--private-label <label>',
        'the label of the private key, which can be exported only if it has extractable=true',
      )
      .addOption(attributesOption('--public-attributes', 'the public key'))
      .addOption(attributesOption('--private-attributes', 'the private key')),
  ),
);

function generate(options: Options, mechanism: number, parameters: AttributeValues): Promise<Answer> {
  const { publicAttributes, privateAttributes } = options;
  // Always set CKA_ID. OpenSSH and Java match the private key to the public key by this attribute, and pick
  // an arbitrary key without it.
  const ID = privateAttributes?.ID ?? publicAttributes?.ID ?? randomBytes(ID_SIZE);
  const publicTemplate = storedTemplate(options.publicLabel, { ID, ...publicAttributes, ...parameters });
  const templates = safeTemplates(options, privateAttributes ?? {}, mechanism === CKM.EC_KEY_PAIR_GEN);
  const privateTemplate = storedTemplate(options.privateLabel, { ID, ...privateAttributes, ...templates });
  return withUserSession(options, async ({ connection }) => {
    const made = await connection.call('generateKeyPair', { mechanism, publicTemplate, privateTemplate });
    const publicKey = await describeKey(connection, made.publicHandle);
    const privateKey = await describeKey(connection, made.privateHandle);
    return {
      data: { public_key: keyData(publicKey), private_key: keyData(privateKey) },
      text() {
        printKey(publicKey);
        print('');
        printKey(privateKey);
      },
    };
  });
}
