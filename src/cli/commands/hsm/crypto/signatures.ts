/** `lockholm hsm crypto sign` and `verify`: create and check signatures inside an HSM. */

import { hash as digestOf } from 'node:crypto';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { hashes, mechanisms, type Scheme } from '@lockholm/keys/hsm/protocol/mechanisms';
import { type Command, Option } from 'commander';
import { type Answer, setAnswerAction } from '../../../hsm-client/answer.ts';
import { addDataOptions, readData } from '../../../hsm-client/data.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { parseCount } from '../../../hsm-client/number.ts';
import { Failure } from '../../../terminal/failure.ts';
import { type OptionsOf, onlyIf, optionGroup } from '../../../terminal/options.ts';
import { parsePath } from '../../../terminal/path-argument.ts';
import { keyReference } from '../key/describe.ts';
import { filterOption, findOne, hasAttribute } from '../key/key-filter.ts';
import { addHashOption, addMgfOption, hashParameters } from '../key/mechanisms.ts';

const commands = [
  { name: 'ecdsa', scheme: 'ecdsa', description: 'Use ECDSA; the signature format is r || s' },
  { name: 'rsa-pkcs', scheme: 'pkcs1', description: 'Use RSASSA-PKCS1-v1_5' },
  { name: 'rsa-pkcs-pss', scheme: 'pss', description: 'Use RSASSA-PSS' },
  { name: 'ed25519', scheme: 'eddsa', description: 'Use Ed25519, for a message of up to 512 KiB' },
] as const;

const addDigestOptions = optionGroup((command) =>
  addHashOption(command).addOption(
    new Option('--data-type <type>', 'whether the data is the raw message or its digest')
      .choices(['raw', 'digest'])
      .default('raw'),
  ),
);

const addPssOptions = optionGroup((command) =>
  addMgfOption(command).option(
    '--salt-length <bytes>',
    'the salt length in bytes (default: the length of the hash)',
    parseCount,
  ),
);

const addSignatureOptions = optionGroup((command) =>
  command
    .option('--signature <base64>', 'the signature, in base64')
    .option('--signature-path <file>', 'a file with the signature', parsePath),
);

type Options = OptionsOf<typeof addCommand>;

export function registerSignatures(crypto: Command): void {
  const signing = crypto
    .command('sign')
    .description('Sign data inside an HSM, and print the signature in base64');
  const verifying = crypto.command('verify').description('Verify a signature inside an HSM');
  for (const each of commands) {
    setAnswerAction(addCommand(signing, each), (options) => sign(each.scheme, options));
    const command = addSignatureOptions(addCommand(verifying, each));
    setAnswerAction(command, (options) => verify(each.scheme, options));
  }
}

function addCommand(group: Command, { name, scheme, description }: (typeof commands)[number]) {
  const command = group
    .command(name)
    .description(description)
    .addOption(filterOption('--key-filter').makeOptionMandatory());
  const withHash = onlyIf(scheme !== 'eddsa', addDigestOptions)(command);
  const withPss = onlyIf(scheme === 'pss', addPssOptions)(withHash);
  return addDataOptions(addLoginOptions(withPss), 'the data');
}

/** Builds the HSM request. Except for Ed25519, the data is hashed locally, so it can have any length. */
async function requestOf(scheme: Scheme, options: Options) {
  const { hashFunction: hash, dataType, saltLength } = options;
  const given = await readData('--data', options.inlineData, options.dataPath);
  const [type = 0] = [...mechanisms].find(([, row]) => row.scheme === scheme && row.hash === hash) ?? [];
  if (hash === undefined) return { mechanism: { type }, data: given, isDigest: false };
  const pss = scheme === 'pss' && { ...hashParameters(options), saltLength: saltLength ?? hashes[hash].size };
  return {
    mechanism: { type, ...pss },
    data: dataType === 'digest' ? given : digestOf(hash, given, 'buffer'),
    isDigest: true,
  };
}

async function sign(scheme: Scheme, options: Options): Promise<Answer> {
  const request = await requestOf(scheme, options);
  return withUserSession(options, async ({ connection }) => {
    const { handle } = await findOne(connection, options.keyFilter, 'key', hasAttribute('sign'));
    const signature = Buffer.from((await connection.call('sign', { handle, ...request })).signature).toString(
      'base64',
    );
    return { data: { 'key-reference': keyReference(handle), signature }, text: signature };
  });
}

async function verify(
  scheme: Scheme,
  options: Options & OptionsOf<typeof addSignatureOptions>,
): Promise<Answer> {
  const request = await requestOf(scheme, options);
  const signature = await readData('--signature', options.signature, options.signaturePath);
  await withUserSession(options, async ({ connection }) => {
    const { handle } = await findOne(connection, options.keyFilter, 'key', hasAttribute('verify'));
    await connection.call('verify', { handle, signature, ...request }).catch((error: unknown) => {
      throw error instanceof HsmError && error.code === 'invalid-signature'
        ? new Failure('Signature verification failed')
        : error;
    });
  });
  return { data: { message: 'Signature verified successfully' }, text: 'The signature is valid.' };
}
