/**
 * Lets tests choose the id and the material of a new key through two special tags, on a server with `--dev`.
 * On any other server, the id and the material are random, and those tags are ordinary tags.
 */

import type { CreateKeyRequest, Tag } from '@lockholm/base/aws/shapes/kms';
import { type KeyId, parseKeyId } from '@lockholm/base/ids';
import { EngineError } from '@lockholm/keys/engine/protocol/messages';
import type { Kms, KmsCall } from '../../dependencies.ts';
import { alreadyExists, unsupported, validationError } from '../../errors.ts';
import { keyRowId, keyTable } from '../../model/key.ts';

/** Tags of CreateKey, which LocalStack introduced. */
const ID_TAG = '_custom_id_';
export const MATERIAL_TAG = '_custom_key_material_';

/**
 * Returns the id that the request chose, or undefined for a random one. Rejects with AlreadyExistsException
 * if the account has a key with this id in the Region.
 */
export async function chosenKeyId(
  call: KmsCall,
  { MultiRegion: multiRegion = false, Tags: tags = [] }: CreateKeyRequest,
  { rows, takesChosenIds }: Kms,
): Promise<KeyId | undefined> {
  if (!takesChosenIds) return undefined;
  const text = call.chosenId ?? tags.find(({ TagKey }) => TagKey === ID_TAG)?.TagValue.trim();
  if (text === undefined) return undefined;
  const id = parseKeyId(text);
  if (id === undefined || id.startsWith('mrk-') !== multiRegion)
    throw unsupported(
      `${text} cannot be the id of a ${multiRegion ? 'multi-Region key: it must be mrk- and 32 hexadecimal digits in lower case' : 'key: it must be a UUID'}.`,
    );
  if ((await rows.get(keyTable, keyRowId(call, id))) !== undefined)
    throw alreadyExists(`The key ${id} already exists.`);
  return id;
}

/**
 * Whether a tag carries key material. The request is not validated yet, so a tag may be null or lack its
 * value.
 */
const isMaterial = (tag: Partial<Tag> | null): boolean =>
  tag?.TagKey === MATERIAL_TAG && tag.TagValue !== undefined;

/**
 * Removes the tag that carries key material. The material must not be stored as a tag or written to the audit
 * log, and a private key is longer than AWS's API model allows for a tag.
 */
export function withoutChosenMaterial(input: CreateKeyRequest, { takesChosenIds }: Kms): CreateKeyRequest {
  if (!takesChosenIds || !input.Tags?.some(isMaterial)) return input;
  return { ...input, Tags: input.Tags.filter((tag) => !isMaterial(tag)) };
}

/** Returns the material that the request chose, or undefined for random material. */
export function chosenMaterial(
  { Origin: origin = 'AWS_KMS', Tags: tags = [] }: CreateKeyRequest,
  { takesChosenIds }: Kms,
): Uint8Array | undefined {
  const text = takesChosenIds ? tags.find(isMaterial)?.TagValue : undefined;
  if (text === undefined) return undefined;
  if (origin !== 'AWS_KMS')
    throw unsupported(`The tag ${MATERIAL_TAG} cannot be used with origin ${origin}.`);
  const material = Buffer.from(text, 'base64');
  if (material.length === 0)
    throw validationError(`The tag ${MATERIAL_TAG} must hold key material in base64.`);
  return material;
}

/**
 * Rethrows an engine error. If the chosen material caused it, throws a ValidationException that explains the
 * format.
 */
export function explainUnfitMaterial(error: unknown): never {
  if (!(error instanceof EngineError) || error.code !== 'incorrect-material') throw error;
  throw validationError(
    `The tag ${MATERIAL_TAG} must hold a private RSA or ECC key of the key spec, as DER in base64.`,
  );
}
