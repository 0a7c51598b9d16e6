/**
 * The calls with which AWS KMS uses a key behind an XKS (external key store) proxy (XKS proxy API
 * specification, "GetKeyMetadata", "Encrypt" and "Decrypt").
 */

import { timingSafeEqual } from 'node:crypto';
import { ServiceError } from '@lockholm/base/errors';
import { encodeName, SCHEME_ENGINE } from '@lockholm/keys/engine/protocol/ciphertext';
import { hideDecryptionCause, type KeyRecord, type Kms, stateOf } from '@lockholm/kms';
import type { ServiceCall } from '@lockholm/platform/service/operation';
import {
  encodeContext,
  encodeMetadata,
  IV_SIZE,
  integrityValue,
  joinBlob,
  parseMetadata,
  splitBlob,
  type XksCiphertext,
} from '../ciphertext.ts';
import { onExternalKey, operation, requireUse } from './external-key.ts';

const NOTHING = Buffer.alloc(0);
const common = { accepts: 'all', readOnly: true, audit: ['externalKeyId', 'requestMetadata'] } as const;

export const getKeyMetadata = operation('GetKeyMetadata', {
  ...common,
  on: onExternalKey('kms:DescribeKey'),
  run: (_input, { time }, { key, usage }) => ({
    keySpec: 'AES_256',
    keyUsage: usage,
    keyStatus: stateOf(key, time) === 'Enabled' ? 'ENABLED' : 'DISABLED',
  }),
});

export const encrypt = operation('Encrypt', {
  ...common,
  on: onExternalKey('kms:Encrypt'),
  async run(input, call, found, { kms }) {
    const { plaintext, additionalAuthenticatedData: aad = NOTHING } = input;
    const isVerified = input.ciphertextDataIntegrityValueAlgorithm !== undefined;
    const key = requireUse(found, 'ENCRYPT', call.time);
    // An integrity value promises that the ciphertext decrypts, so the key must allow decryption too.
    if (isVerified) requireUse(found, 'DECRYPT', call.time);
    const material = await kms.materials.current(key);
    const metadata = encodeMetadata(material.materialId);
    const context = encodeContext(aad, metadata);
    const { reply, use } = await kms.backend.use(material, { use: 'encrypt', plaintext, context });
    call.record.uses.push(use);
    const parts = splitBlob(reply.ciphertext, metadata);
    if (!isVerified) return parts;
    // Compute the integrity value first, and then test the decryption. The specification requires this order,
    // so that a fault between the two steps cannot pass both checks.
    const ciphertextDataIntegrityValue = integrityValue(aad, parts);
    const opened = await open(key, parts, aad, call, kms).catch(asFault);
    const isSame = opened.length === plaintext.length && timingSafeEqual(opened, plaintext);
    opened.fill(0);
    if (!isSame) throw new Error('a new ciphertext decrypts to another plaintext');
    return { ...parts, ciphertextDataIntegrityValue };
  },
});

export const decrypt = operation('Decrypt', {
  ...common,
  on: onExternalKey('kms:Decrypt'),
  async run(input, call, found, { kms }) {
    const { ciphertextMetadata = NOTHING, additionalAuthenticatedData: aad = NOTHING } = input;
    const key = requireUse(found, 'DECRYPT', call.time);
    return { plaintext: await open(key, { ...input, ciphertextMetadata }, aad, call, kms) };
  },
});

const INVALID = 'InvalidCiphertextException';

/**
 * Rethrows InvalidCiphertextException as an internal error, because the server has just produced that
 * ciphertext.
 */
function asFault(error: unknown): never {
  if (!(error instanceof ServiceError && error.code === INVALID)) throw error;
  throw new Error('a new ciphertext does not decrypt', { cause: error });
}

/** Decrypts a ciphertext. Rejects with InvalidCiphertextException if any part was altered. */
async function open(key: KeyRecord, parts: XksCiphertext, aad: Uint8Array, call: ServiceCall, kms: Kms) {
  const prefix = parseMetadata(parts.ciphertextMetadata);
  const materialId = prefix && key.materials.find(({ id }) => id.startsWith(prefix))?.id;
  const material = materialId && (await kms.materials.find(key, materialId));
  // Check the IV's length. The parts are concatenated, so bytes could otherwise move between the IV and the
  // ciphertext.
  if (!material || parts.initializationVector.length !== IV_SIZE) throw new ServiceError(INVALID);
  // Rebuild the part of the ciphertext's header that names the key, which Encrypt has left out.
  const name =
    material.backend === 'hsm'
      ? material.name
      : encodeName(SCHEME_ENGINE, { account: key.account, keyId: key.id, materialId });
  const ciphertext = joinBlob(name, parts);
  const context = encodeContext(aad, parts.ciphertextMetadata);
  const request = { use: 'decrypt', ciphertext, context, check: false } as const;
  const { reply, use } = await hideDecryptionCause(kms.backend.use(material, request));
  call.record.uses.push(use);
  return reply.plaintext;
}
