/** Reads key material, and imports it into KMS. */

import { isKeyPair } from '@lockholm/base/aws/key-specs';
import * as kms from '@lockholm/base/aws/shapes/kms';
import { wrapMaterial } from '@lockholm/base/crypto/import-wrapping';
import { assertDefined } from '@lockholm/base/ids';
import { crossesNetworkInPlaintext } from '@lockholm/base/net/loopback';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { readInput } from '../terminal/file-arguments.ts';
import { quoteForShell } from '../terminal/output.ts';
import { readableSize } from '../terminal/progress.ts';
import type { ApiClient } from './api-client.ts';
import { commandLine } from './command-line.ts';
import type { Key } from './named-key.ts';
import { importableKeyPairs, type PrivateKeyProblem, parsePrivateKeyFile } from './private-key-file.ts';
import { ignoreError, showStep } from './task.ts';

export const WRAPPING = 'RSA_AES_KEY_WRAP_SHA_256';
const KEY_SIZE = 32;

const SYMMETRIC_FORMAT = `symmetric key material is ${KEY_SIZE} raw bytes. Decode it if it is hexadecimal or base64.`;

/** Reads the material of an AES-256 key. Rejects with a Failure if the file has another size. */
export async function readSymmetricMaterial(file: string): Promise<Buffer> {
  const material = await readInput(file);
  if (material.length === KEY_SIZE) return material;
  throw new Failure(`${file} has ${readableSize(material.length)}, but ${SYMMETRIC_FORMAT}`, EXIT_USAGE);
}

/**
 * Converts the content of `file`, an AES-256 key or a private key, to the form that KMS imports. Throws a
 * Failure for any other content. `fromStdin` is the current command with `-` as its file.
 */
export function parseMaterial(
  content: Buffer,
  file: string,
  fromStdin: string,
): { readonly material: Buffer; readonly spec: kms.KeySpec } {
  if (content.length === KEY_SIZE) return { material: content, spec: 'SYMMETRIC_DEFAULT' };
  const key = parsePrivateKeyFile(content);
  content.fill(0);
  const problems: Record<PrivateKeyProblem, string> = {
    'not-a-key': `is not a private key in PEM, saved as UTF-8. It has ${readableSize(content.length)}, and ${SYMMETRIC_FORMAT}`,
    'no-private-key': 'has no private key. KMS cannot import a public key or a certificate.',
    several: 'has more than one private key. Copy the one to import into a file of its own.',
    openssh: 'is in the format of OpenSSH. Convert a copy of it with ssh-keygen -p -m PKCS8 -f COPY.',
    encrypted: `is encrypted. To import it without writing a decrypted copy, run:\n  openssl pkey -in ${file === '-' ? 'FILE' : quoteForShell(file)} | ${fromStdin}`,
    damaged: 'has a private key that is damaged, incomplete or of an unknown type.',
  };
  if (typeof key === 'string') throw new Failure(`${file} ${problems[key]}`, EXIT_USAGE);
  if (key.spec !== undefined) return { material: key.pkcs8, spec: key.spec };
  key.pkcs8.fill(0);
  throw new Failure(
    `${file} has a key of the type ${key.algorithm}. KMS imports only these private keys: ${importableKeyPairs.join(', ')}.`,
    EXIT_USAGE,
  );
}

/** Returns the error for a reimport of material that the key never had. */
export function otherMaterial({ target }: ApiClient, key: Key, name: string, file: string): Failure {
  if (!isKeyPair(key.KeySpec ?? 'SYMMETRIC_DEFAULT'))
    return new Failure(
      `${name} has other key material. Nothing was imported. If you want to rotate the key to this material, run:\n  ${commandLine(target, 'key', 'rotate', name, '--material', file)}`,
    );
  // KMS does not say whether a key pair without material has ever had any.
  const orEmpty =
    key.KeyState === 'PendingImport' ? `, or ${name} is an empty key that was created in another way` : '';
  return new Failure(
    `${file} is not the private key of ${name}${orEmpty}. Nothing was imported. To use this private key, import it under a new alias.`,
  );
}

/** Throws a Failure for plain HTTP beyond loopback. Only the connection authenticates a wrapping key. */
export function requireAuthenticServer({ endpoint }: ApiClient): void {
  if (!crossesNetworkInPlaintext(endpoint)) return;
  throw new Failure(
    `${endpoint.origin} uses plain HTTP, so an attacker on the network could replace the wrapping key and read your key material. ` +
      'Set --endpoint-url to an https:// address of the server, or to an SSH tunnel on 127.0.0.1.',
    EXIT_USAGE,
  );
}

/**
 * Requests a wrapping key and an import token. `publicKey` is SPKI in DER, and `validTo` is in ms since the
 * epoch.
 */
export async function importParameters(api: ApiClient, { KeyId }: Key) {
  showStep('Requesting a wrapping key');
  const found = await api.call(kms, 'GetParametersForImport', {
    KeyId,
    WrappingAlgorithm: WRAPPING,
    WrappingKeySpec: 'RSA_4096',
  });
  return {
    publicKey: Buffer.from(assertDefined(found.PublicKey, 'wrapping key')),
    token: Buffer.from(assertDefined(found.ImportToken, 'import token')),
    validTo: assertDefined(found.ParametersValidTo, 'expiry of the token'),
  };
}

/**
 * Imports wrapped material, and keeps the key's expiry date if that is in the future. If the key had material
 * before, KMS accepts only that same material.
 */
export async function importMaterial(
  api: ApiClient,
  { KeyId, ValidTo = 0 }: Key,
  token: Buffer,
  wrapped: Buffer,
): Promise<void> {
  showStep('Importing the key material');
  await api.call(kms, 'ImportKeyMaterial', {
    KeyId,
    ImportToken: token,
    EncryptedKeyMaterial: wrapped,
    ...expiryMembers(ValidTo > Date.now() ? ValidTo : undefined),
  });
}

const expiryMembers = (
  ValidTo: number | undefined,
): Partial<Pick<kms.ImportKeyMaterialRequest, 'ExpirationModel' | 'ValidTo'>> =>
  ValidTo === undefined
    ? { ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE' }
    : { ExpirationModel: 'KEY_MATERIAL_EXPIRES', ValidTo };

/**
 * Imports prepared material, which does not expire unless `ValidTo` is given. Returns undefined if the
 * material is not what the request describes. Nothing has changed then, and the function can be called again.
 */
export type TryImport = (
  request: Pick<kms.ImportKeyMaterialRequest, 'ImportType' | 'KeyMaterialId' | 'ValidTo'>,
) => Promise<kms.ImportKeyMaterialResponse | undefined>;

/** Wraps material for one successful import into a key, and then zeroes `material`. */
export async function prepareImport(api: ApiClient, key: Key, material: Buffer): Promise<TryImport> {
  requireAuthenticServer(api);
  const KeyId = key.Arn ?? key.KeyId;
  const { publicKey, token } = await importParameters(api, { KeyId });
  const wrapped = { KeyId, ImportToken: token, EncryptedKeyMaterial: wrapMaterial(publicKey, material) };
  showStep('Importing the key material');
  return (request) =>
    api
      .call(kms, 'ImportKeyMaterial', { ...wrapped, ...request, ...expiryMembers(request.ValidTo) })
      .catch(ignoreError('IncorrectKeyMaterialException'));
}
