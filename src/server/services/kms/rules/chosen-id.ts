/** Ids that tests choose for their keys, on a server with `--dev`. On every other server ids are random. */

import type { CreateKeyRequest } from '../../../../base/aws/shapes/kms.ts';
import { type KeyId, parseKeyId } from '../../../../base/ids.ts';
import { alreadyExists, unsupported } from '../errors.ts';
import { keyRowId, keyTable } from '../key.ts';
import type { Kms, KmsCall } from '../kms.ts';

/** Tags of CreateKey, which LocalStack introduced. */
const ID = '_custom_id_';
const MATERIAL = '_custom_key_material_';

/**
 * Returns the id that the request chose, or undefined for a random one. Throws AlreadyExistsException if the
 * account has a key with this id in the Region.
 */
export async function chosenKeyId(
  call: KmsCall,
  { MultiRegion: multiRegion = false, Tags: tags = [] }: CreateKeyRequest,
  { rows, takesChosenIds }: Kms,
): Promise<KeyId | undefined> {
  if (!takesChosenIds) return undefined;
  if (tags.some(({ TagKey }) => TagKey === MATERIAL))
    throw unsupported(
      `The tag ${MATERIAL} is not supported: import key material, or name it in an init file.`,
    );
  const text = call.chosenId ?? tags.find(({ TagKey }) => TagKey === ID)?.TagValue;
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
