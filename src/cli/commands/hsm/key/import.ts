/** `lockholm hsm key import pem`: imports an RSA or elliptic curve public key into the HSMs. */

import { jwkOfSpki, spkiOfPem } from '@lockholm/base/crypto/public-key';
import type { AttributeValues } from '@lockholm/keys/hsm/protocol/attributes';
import { CKK, CKO } from '@lockholm/keys/pkcs11/constants';
import { type Command, Option } from 'commander';
import { setAnswerAction } from '../../../hsm-client/answer.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { EXIT_USAGE, Failure } from '../../../terminal/failure.ts';
import { readInput } from '../../../terminal/file-arguments.ts';
import { quoteForShell } from '../../../terminal/output.ts';
import { parsePath } from '../../../terminal/path-argument.ts';
import { attributesOption, curveNames } from './attributes.ts';
import { describeKey, keyAnswer } from './describe.ts';
import { storedTemplate } from './new-key.ts';

export function registerImport(key: Command): void {
  const group = key.command('import').description('Import a public key');
  const command = group
    .command('pem')
    .description('Import a public key from a PEM file, to verify signatures or wrap keys')
    .requiredOption('--label <label>', 'the key’s label')
    .requiredOption('--path <file>', 'the PEM file with the public key', parsePath)
    .addOption(
      new Option('--key-type-class <type>', 'the expected key type').choices(['rsa-public', 'ec-public']),
    )
    .addOption(attributesOption('--attributes', 'the key'));
  setAnswerAction(addLoginOptions(command), async (options) => {
    const { label, path } = options;
    const components = componentsOf(spkiOf(await readInput(path), path));
    if (
      options.keyTypeClass !== undefined &&
      (options.keyTypeClass === 'rsa-public') !== (components.KEY_TYPE === CKK.RSA)
    )
      throw new Failure(`${path} does not have a key of the type ${options.keyTypeClass}.`, EXIT_USAGE);
    const template = storedTemplate(label, { ...options.attributes, CLASS: CKO.PUBLIC_KEY, ...components });
    return withUserSession(options, async ({ connection }) => {
      const { handle } = await connection.call('createObject', { template });
      return keyAnswer(await describeKey(connection, handle), 'Successfully imported key');
    });
  });
}

function spkiOf(pem: Buffer, path: string): Buffer {
  try {
    return spkiOfPem(pem);
  } catch (error) {
    throw new Failure(
      `${path} is not a public key in PEM. To convert one from DER, which KMS returns: ` +
        `openssl pkey -pubin -inform DER -in ${quoteForShell(path)} -out public-key.pem`,
      EXIT_USAGE,
      error,
    );
  }
}

const jwkCurves: Readonly<Record<string, Buffer>> = {
  'P-256': curveNames.secp256r1,
  'P-384': curveNames.secp384r1,
  'P-521': curveNames.secp521r1,
  secp256k1: curveNames.secp256k1,
  Ed25519: curveNames.ed25519,
};
/** The first byte of an elliptic curve point in uncompressed form. */
const UNCOMPRESSED = Buffer.of(4);

function componentsOf(spki: Buffer): AttributeValues {
  const { n, e, crv = '', x, y } = jwkOfSpki(spki) ?? {};
  const bytes = (text = ''): Buffer => Buffer.from(text, 'base64url');
  if (n !== undefined) return { KEY_TYPE: CKK.RSA, MODULUS: bytes(n), PUBLIC_EXPONENT: bytes(e) };
  const EC_PARAMS = jwkCurves[crv];
  if (EC_PARAMS === undefined)
    throw new Failure('The key must be RSA, or on P-256, P-384, P-521, secp256k1 or Ed25519.', EXIT_USAGE);
  return y === undefined
    ? { KEY_TYPE: CKK.EC_EDWARDS, EC_PARAMS, EC_POINT: bytes(x) }
    : { KEY_TYPE: CKK.EC, EC_PARAMS, EC_POINT: Buffer.concat([UNCOMPRESSED, bytes(x), bytes(y)]) };
}
