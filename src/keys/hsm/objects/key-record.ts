/** Builds the stored record of a new key, and reads the key material from a record. */
import { createCipheriv, createHash, type KeyObject } from 'node:crypto';
import { randomBytes } from '@lockholm/base/crypto/random';
import { CKK } from '../../pkcs11/constants.ts';
import type { Key, Material } from '../files/objects.ts';
import { HsmError } from '../protocol/errors.ts';
import { type KeyOrigin, type KeyUsage, keyOrigins, keyUsages } from '../protocol/values.ts';
import { fromTemplate, numberOf } from './attributes.ts';
import { isSecretSize, publicKeyOf } from './material.ts';

const LINEAGE_SIZE = 16;
const CHECK_VALUE_SIZE = 3;

export interface NewKey extends Pick<Key, 'label' | 'extractable' | 'material' | 'extension'> {
  readonly usage: KeyUsage;
  readonly origin: KeyOrigin;
}

/** Returns the material of a key that the HSM holds itself. Throws `key-usage` for any other object. */
export function inSoftware({ material }: Key): KeyObject {
  if (material.type === 'none') throw new HsmError('key-usage', 'the object is not a key');
  if (material.type === 'device')
    throw new HsmError('key-usage', 'the key is in a device, which only encrypts with it');
  return material;
}

/** Builds the record of a new key, with a new lineage id and its check value. */
export function keyOf(owner: string, { usage, origin, ...rest }: NewKey): Key {
  const { material, extension } = rest;
  const keyType =
    extension && material.type === 'secret'
      ? numberOf(fromTemplate(extension.attributes), 'KEY_TYPE')
      : CKK.AES;
  return {
    ...rest,
    owner,
    usage: keyUsages.indexOf(usage),
    origin: keyOrigins.indexOf(origin),
    neverExtractable: origin === 'generated' && !rest.extractable,
    created: Date.now(),
    lineage: randomBytes(LINEAGE_SIZE).toString('hex'),
    checkValue: checkValue(material, keyType),
  };
}

/**
 * Computes CKA_CHECK_VALUE, as in PKCS #11 v3.1, section 4.10.2, for secret keys. Both halves of a key pair
 * have the same value.
 */
export function checkValue(material: Material, keyType: number): Buffer {
  if (material.type === 'device' || material.type === 'none') return Buffer.alloc(0);
  if (material.type !== 'secret') {
    const der = publicKeyOf(material).export({ type: 'spki', format: 'der' });
    return createHash('sha256').update(der).digest().subarray(0, CHECK_VALUE_SIZE);
  }
  const size = material.symmetricKeySize ?? 0;
  if (keyType === CKK.AES && isSecretSize(keyType, size))
    return createCipheriv(`aes-${8 * size}-ecb`, material, null)
      .update(Buffer.alloc(16))
      .subarray(0, CHECK_VALUE_SIZE);
  const raw = material.export();
  const digest = createHash('sha1').update(raw).digest();
  raw.fill(0);
  return digest.subarray(0, CHECK_VALUE_SIZE);
}
