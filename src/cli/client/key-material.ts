/** The two calls that import key material into KMS. */

import * as kms from '../../base/aws/shapes/kms.ts';
import { assertDefined } from '../../base/ids.ts';
import { crossesNetworkInPlaintext } from '../../base/net/loopback.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import type { ApiClient } from './api-client.ts';
import type { Key } from './named-key.ts';
import { showStep } from './task.ts';

export const WRAPPING = 'RSA_AES_KEY_WRAP_SHA_256';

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
    ...(ValidTo > Date.now()
      ? { ExpirationModel: 'KEY_MATERIAL_EXPIRES', ValidTo }
      : { ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE' }),
  });
}
