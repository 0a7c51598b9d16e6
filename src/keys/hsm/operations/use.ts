/**
 * The HSM's handlers for encryption, decryption and random bytes, as custom key stores call them. Uses of a
 * key are counted instead of audited individually.
 */
import { GCM_NONCE_SIZE } from '@lockholm/base/crypto/gcm';
import { randomBytes } from '@lockholm/base/crypto/random';
import { andThen, type MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import { CKM } from '../../pkcs11/constants.ts';
import { AES_KEY_SIZE } from '../aes-key.ts';
import { openData, openMessage, sealData, sealMessage } from '../keys/message-cipher.ts';
import { inSoftware } from '../objects/key-record.ts';
import type { HsmObject } from '../objects/object.ts';
import { requireFunction } from '../objects/rules.ts';
import { HsmError } from '../protocol/errors.ts';
import { MAX_AAD, MAX_CIPHERTEXT, MAX_PLAINTEXT, type ReplyOf } from '../protocol/messages.ts';
import { copyOf } from '../scheduler.ts';
import type { Session } from '../users/sessions.ts';
import type { Hsm, Operations } from './operation.ts';

type Names =
  'encrypt' | 'decrypt' | 'random' | 'kmsEncrypt' | 'kmsDecrypt' | 'kmsGenerateDataKey' | 'kmsReEncrypt';

const MAX_RANDOM = 1024;
/**
 * The limit on encryptions with one key on this HSM. SP 800-38D, section 8.3, allows 2^32 random IVs for a
 * key, which the few HSMs of a cluster share.
 */
const MAX_RANDOM_IVS = 2 ** 28;
const NOTHING = Buffer.alloc(0);

/**
 * Returns the cryptographic handlers. With keys in software they are synchronous, because ciphertext buffers
 * are reused between calls. With keys in a hardware HSM (`device`) they wait for their turn, with a copy of
 * the request.
 */
export function useOperations({ hsm, keys, device }: Hsm): Operations<Names> {
  const { uses } = hsm;

  const seal = (key: HsmObject, plaintext: Uint8Array, aad: Uint8Array): MaybePromise<Uint8Array> =>
    key.material.type === 'device'
      ? device.encrypt(key.material, plaintext, aad)
      : sealMessage(inSoftware(key), plaintext, aad);
  const open = (key: HsmObject, sealed: Uint8Array, aad: Uint8Array): MaybePromise<Uint8Array> =>
    key.material.type === 'device'
      ? device.decrypt(key.material, sealed, aad)
      : opened(openMessage(inSoftware(key), sealed, aad));
  const random = (length: number): MaybePromise<Uint8Array> => {
    if (length < 1 || length > MAX_RANDOM)
      throw new HsmError('refused', `the length must be 1 to 1,024 bytes, but is ${length}`);
    return device.name === undefined ? randomBytes(length) : device.random(length);
  };
  const dataKey = (handle: string, session: Session, use: 'ENCRYPT' | 'DECRYPT') => {
    const key = keys.forUse(handle, session, 'data');
    requireFunction(key, use, CKM.AES_GCM);
    if (key.material.type === 'device') return key.material;
    const material = inSoftware(key);
    if (material.symmetricKeySize !== AES_KEY_SIZE)
      throw new HsmError('key-size', 'this needs an AES-256 key');
    return material;
  };

  const inTurn =
    <Request, Reply>(handler: (request: Request, session: Session) => MaybePromise<Reply>) =>
    (request: Request, session: Session): MaybePromise<Reply> => {
      if (device.name === undefined) return handler(request, session);
      const copies: Uint8Array[] = [];
      const copy = copyOf(request, copies) as Request;
      return device
        .inTurn(session, () => handler(copy, session))
        .finally(() => {
          for (const bytes of copies) bytes.fill(0);
        });
    };

  const handlers: Operations<Names> = {
    encrypt({ handle, plaintext, aad }, session) {
      const material = dataKey(handle, session, 'ENCRYPT');
      requireSizes(plaintext, aad);
      if (uses.total(handle) >= MAX_RANDOM_IVS)
        throw new HsmError('key-usage', 'the key has reached its limit of uses: create another one');
      if (material.type !== 'device')
        return { ...sealData(material, plaintext, aad), uses: uses.count(handle) };
      return device.encrypt(material, plaintext, aad).then((message) => ({
        iv: message.subarray(0, GCM_NONCE_SIZE),
        sealed: message.subarray(GCM_NONCE_SIZE),
        uses: uses.count(handle),
      }));
    },

    decrypt({ handle, iv, sealed, aad }, session) {
      const material = dataKey(handle, session, 'DECRYPT');
      requireSizes(sealed, aad, MAX_CIPHERTEXT);
      if (iv.length !== GCM_NONCE_SIZE) throw doesNotDecrypt();
      const result =
        material.type === 'device'
          ? device.decrypt(material, Buffer.concat([iv, sealed]), aad)
          : opened(openData(material, iv, sealed, aad));
      return andThen<Uint8Array, ReplyOf<'decrypt'>>(result, (plaintext) => ({
        plaintext,
        uses: uses.count(handle),
      }));
    },

    random: ({ length }) => andThen(random(length), (value) => ({ value })),

    kmsEncrypt({ handle, plaintext, aad }, session) {
      const key = keys.forUse(handle, session, 'kms');
      requireSizes(plaintext, aad);
      return andThen(seal(key, plaintext, aad), (sealed) => ({ sealed, uses: uses.count(handle) }));
    },

    kmsDecrypt({ handle, sealed, aad, check }, session) {
      const key = keys.forUse(handle, session, 'kms');
      requireSizes(sealed, aad, MAX_CIPHERTEXT);
      return andThen(open(key, sealed, aad), (plaintext) => {
        // `check` marks a dry run, which returns no plaintext and does not count as a use.
        if (!check) return { plaintext, uses: uses.count(handle) };
        plaintext.fill(0);
        return { plaintext: NOTHING, uses: 0 };
      });
    },

    kmsGenerateDataKey({ handle, length, aad, withPlaintext }, session) {
      const key = keys.forUse(handle, session, 'kms');
      requireSizes(NOTHING, aad);
      return andThen(random(length), (plaintext) =>
        andThen(seal(key, plaintext, aad), (sealed) => {
          if (!withPlaintext) plaintext.fill(0);
          return { plaintext: withPlaintext ? plaintext : NOTHING, sealed, uses: uses.count(handle) };
        }),
      );
    },

    kmsReEncrypt({ handle, sealed, aad, destinationHandle, destinationAad }, session) {
      const source = keys.forUse(handle, session, 'kms');
      const destination = keys.forUse(destinationHandle, session, 'kms');
      requireSizes(sealed, aad, MAX_CIPHERTEXT);
      requireSizes(NOTHING, destinationAad);
      return andThen(open(source, sealed, aad), (plaintext) => {
        const sealing = seal(destination, plaintext, destinationAad);
        plaintext.fill(0);
        return andThen(sealing, (resealed) => ({
          sealed: resealed,
          uses: uses.count(handle),
          destinationUses: uses.count(destinationHandle),
        }));
      });
    },
  };

  return {
    encrypt: inTurn(handlers.encrypt),
    decrypt: inTurn(handlers.decrypt),
    random: inTurn(handlers.random),
    kmsEncrypt: inTurn(handlers.kmsEncrypt),
    kmsDecrypt: inTurn(handlers.kmsDecrypt),
    kmsGenerateDataKey: inTurn(handlers.kmsGenerateDataKey),
    kmsReEncrypt: inTurn(handlers.kmsReEncrypt),
  };
}

function requireSizes(text: Uint8Array, aad: Uint8Array, limit = MAX_PLAINTEXT): void {
  if (text.length > limit || aad.length > MAX_AAD)
    throw new HsmError('refused', 'a plaintext has at most 512 KiB, associated data 64 KiB');
}

const doesNotDecrypt = (): HsmError => new HsmError('invalid-ciphertext', 'the ciphertext does not decrypt');

function opened(plaintext: Buffer | undefined): Buffer {
  if (plaintext === undefined) throw doesNotDecrypt();
  return plaintext;
}
