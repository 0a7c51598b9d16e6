/** Validates import requests (KMS API reference, "GetParametersForImport" and "ImportKeyMaterial"). */

import { isKeyPair, keySpecs } from '@lockholm/base/aws/key-specs';
import type {
  AlgorithmSpec,
  GetParametersForImportRequest,
  ImportKeyMaterialRequest,
  WrappingKeySpec,
} from '@lockholm/base/aws/shapes/kms';
import { DAY_MS } from '@lockholm/base/clock';
import type { ServiceError } from '@lockholm/base/errors';
import { EngineError } from '@lockholm/keys/engine/protocol/messages';
import { incorrectKeyMaterial, invalidCiphertext, unsupported, validationError } from '../../errors.ts';
import { isReplica } from '../../lifecycle/related-keys.ts';
import type { ImportBackend, ImportKey, NewMaterial, Wrapping } from '../../model/backend.ts';
import { arnOf, type KeyRecord } from '../../model/key.ts';

const MAX_VALIDITY_MS = 365 * DAY_MS;

/** AWS's wrapping algorithms, and whether Lockholm supports each. AWS dropped RSAES_PKCS1_V1_5 in 2023. */
export const wrappingAlgorithms: Readonly<Record<AlgorithmSpec, boolean>> = {
  RSAES_OAEP_SHA_256: true,
  RSA_AES_KEY_WRAP_SHA_256: true,
  RSAES_OAEP_SHA_1: true,
  RSA_AES_KEY_WRAP_SHA_1: true,
  RSAES_PKCS1_V1_5: false,
  SM2PKE: false,
};
export const wrappingKeySpecs: Readonly<Record<WrappingKeySpec, boolean>> = {
  RSA_2048: true,
  RSA_3072: true,
  RSA_4096: true,
  SM2: false,
};

/** Returns the requested wrapping algorithm and key spec, or throws UnsupportedOperationException. */
export function requireWrapping(input: GetParametersForImportRequest): Wrapping {
  const { WrappingAlgorithm: algorithm, WrappingKeySpec: keySpec } = input;
  if (wrappingAlgorithms[algorithm] !== true)
    throw unsupported(`The wrapping algorithm ${algorithm} is not supported.`);
  if (wrappingKeySpecs[keySpec] !== true)
    throw unsupported(`The wrapping key spec ${keySpec} is not supported.`);
  return { algorithm, keySpec } as Wrapping;
}

/**
 * Returns the expiry, or undefined if the material never expires. Throws ValidationException if ValidTo
 * contradicts ExpirationModel or is not within the next 365 days.
 */
export function requireValidTo(
  { ExpirationModel: model = 'KEY_MATERIAL_EXPIRES', ValidTo: validTo }: ImportKeyMaterialRequest,
  time: number,
): number | undefined {
  if (model === 'KEY_MATERIAL_DOES_NOT_EXPIRE') {
    if (validTo === undefined) return undefined;
    throw validationError(
      'A validTo date must not be set if the ExpirationModel is KEY_MATERIAL_DOES_NOT_EXPIRE',
    );
  }
  // The message is AWS's, as other projects report it.
  if (validTo === undefined)
    throw validationError('A validTo date must be set if the ExpirationModel is KEY_MATERIAL_EXPIRES');
  if (validTo <= time) throw validationError('ValidTo must be in the future');
  if (validTo > time + MAX_VALIDITY_MS) throw validationError('ValidTo must be at most 365 days from now');
  return validTo;
}

/**
 * Which material an import may supply. For a reimport (`existing`), the material's id must be in `known`. For
 * new material, it must not be in `known`.
 */
export interface Expected {
  readonly known: readonly string[];
  readonly existing: boolean;
}

/**
 * Determines which material the import may supply. Throws if the key cannot accept the requested ImportType.
 */
export function expectedMaterial(input: ImportKeyMaterialRequest, key: KeyRecord): Expected {
  const known = key.materials.map(({ id }) => id);
  const existing = (input.ImportType ?? defaultType(known)) === 'EXISTING_KEY_MATERIAL';
  if (!existing && isReplica(key))
    throw unsupported(
      `${arnOf(key)} is a multi-region replica key: import new key material into its primary key first.`,
    );
  if (!existing && known.length > 0 && !keySpecs[key.keySpec].rotates)
    throw unsupported(`A key of spec ${key.keySpec} can only reimport its original key material.`);
  const named = input.KeyMaterialId;
  if (named === undefined) return { known, existing };
  if (!existing)
    throw validationError('You cannot specify KeyMaterialId when the ImportType is NEW_KEY_MATERIAL.');
  return { known: known.filter((id) => id === named), existing };
}

const defaultType = (known: readonly string[]) =>
  known.length === 0 ? 'NEW_KEY_MATERIAL' : 'EXISTING_KEY_MATERIAL';

/**
 * Unwraps the material in the engine, and converts its refusals to AWS's errors, as other projects report
 * them.
 */
export async function importMaterial(
  key: KeyRecord,
  importKey: ImportKey,
  wrapped: Uint8Array,
  expected: Expected,
  imports: ImportBackend,
): Promise<NewMaterial> {
  try {
    return await imports.importMaterial(key, importKey, wrapped, expected);
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    if (error.code === 'invalid-ciphertext') throw invalidCiphertext();
    if (error.code !== 'incorrect-material') throw error;
    if (expected.existing) throw notExpected(expected.known);
    // The engine's refusal does not include the material's id. Retry as existing material to find out whether
    // the key already has it.
    const known = await imports
      .importMaterial(key, importKey, wrapped, { ...expected, existing: true })
      .catch(() => undefined);
    throw known === undefined ? notOfSpec(key) : alreadyThere(known.materialId, key);
  }
}

const notExpected = (ids: readonly string[]): ServiceError =>
  incorrectKeyMaterial(`Imported key material does not have the expected identifier (${ids.join(', ')}).`);
const alreadyThere = (id: string, key: KeyRecord): ServiceError =>
  incorrectKeyMaterial(
    `Key material (id: ${id}) being imported as NEW_KEY_MATERIAL is already associated with KMS key ${arnOf(key)}.`,
  );
const notOfSpec = ({ keySpec }: KeyRecord): ServiceError =>
  incorrectKeyMaterial(
    isKeyPair(keySpec)
      ? `The key material is not a private key of key spec ${keySpec} in DER-encoded PKCS #8, or its parameters are invalid or weak.`
      : `The key material has the wrong size: key spec ${keySpec} takes ${materialSize(keySpecs[keySpec])} bytes.`,
  );
const materialSize = ({ family, size }: { readonly family: string; readonly size: number }): string =>
  family === 'hmac' ? `${size / 8} to 128` : `${size / 8}`;
