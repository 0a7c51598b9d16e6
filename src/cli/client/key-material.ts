/** Reads key material, and imports it into KMS. */

import * as kms from '../../base/aws/shapes/kms.ts';
import { wrapMaterial } from '../../base/crypto/import-wrapping.ts';
import { assertDefined } from '../../base/ids.ts';
import { crossesNetworkInPlaintext } from '../../base/net/loopback.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { readInput } from '../terminal/file-arguments.ts';
import { readableSize } from '../terminal/progress.ts';
import type { ApiClient } from './api-client.ts';
import { commandLine } from './command-line.ts';
import type { Key } from './named-key.ts';
import { ignoreError, showStep } from './task.ts';

export const WRAPPING = 'RSA_AES_KEY_WRAP_SHA_256';
const KEY_SIZE = 32;

/** Reads the material of an AES-256 key. Rejects with a Failure if the file has another size. */
export async function readSymmetricMaterial(file: string): Promise<Buffer> {
  const material = await readInput(file);
  if (material.length === KEY_SIZE) return material;
  throw new Failure(
    `${file} has ${readableSize(material.length)}, but key material is ${KEY_SIZE} raw bytes. Decode it if it is hexadecimal or base64. For a private key, see docs/kms/importing-key-material.md#import-a-private-key.`,
    EXIT_USAGE,
  );
}

/** Returns the error for a reimport of material that the key never had. */
export const otherMaterial = ({ target }: ApiClient, name: string, file: string): Failure =>
  new Failure(
    `${name} has other key material. Nothing was imported. If you want to rotate the key to this material, run:\n  ${commandLine(target, 'key', 'rotate', name, '--material', file)}`,
  );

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
