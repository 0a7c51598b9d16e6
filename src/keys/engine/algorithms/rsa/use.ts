/**
 * Implements Encrypt, Decrypt and ReEncrypt for RSA keys, with RSAES-OAEP (RFC 8017, section 7.1). As in AWS
 * KMS, MGF1 uses the same hash and the label is empty.
 */
import { constants, publicEncrypt, subtle } from 'node:crypto';
import type { Handlers } from '../../handlers.ts';
import type { OpenedToken, OpenToken } from '../../opened-tokens.ts';
import { EngineError } from '../../protocol/messages.ts';
import { openKeyPair } from '../key-pair.ts';
import { plaintextFor } from '../recipient/envelope.ts';
import { hashOf } from '../signer.ts';
import type { SymmetricCipher } from '../symmetric/cipher.ts';

const SYMMETRIC = 'SYMMETRIC_DEFAULT';
const NOTHING = Buffer.alloc(0);

const oaepHash = (algorithm: string): string => (algorithm.endsWith('SHA_1') ? 'sha1' : hashOf(algorithm));

/**
 * Returns the RSA encryption handlers. `open` decrypts a token (stored key material). `cipher` handles the
 * symmetric key in a re-encryption between an RSA key and a symmetric key.
 */
export function rsaUses(
  open: OpenToken,
  cipher: SymmetricCipher,
): Handlers<'rsaEncrypt' | 'rsaDecrypt' | 'rsaReEncrypt'> {
  return {
    rsaEncrypt(request) {
      const token = open(request);
      return { ciphertext: encrypt(token, request.algorithm, request.plaintext) };
    },
    async rsaDecrypt(request) {
      const token = open(request);
      const { algorithm, ciphertext, check } = request;
      const recipient = request.recipient && Buffer.from(request.recipient);
      const plaintext = await decrypt(token, algorithm, ciphertext);
      // `check` marks a dry run, whose reply has no plaintext.
      if (!check) return { plaintext: plaintextFor(recipient, plaintext) };
      plaintext.fill(0);
      return { plaintext: NOTHING };
    },
    async rsaReEncrypt(request) {
      const source = open({ token: request.sourceToken, binding: request.sourceBinding });
      const destination = open({ token: request.destinationToken, binding: request.destinationBinding });
      const { sourceAlgorithm, destinationAlgorithm } = request;
      const context = Buffer.from(request.destinationContext);
      const plaintext =
        sourceAlgorithm === SYMMETRIC
          ? cipher.decrypt(source, request.ciphertext, request.sourceContext)
          : await decrypt(source, sourceAlgorithm, request.ciphertext);
      try {
        const ciphertext =
          destinationAlgorithm === SYMMETRIC
            ? cipher.encrypt(destination, plaintext, context)
            : encrypt(destination, destinationAlgorithm, plaintext);
        return { ciphertext };
      } finally {
        plaintext.fill(0);
      }
    },
  };
}

function encrypt(token: OpenedToken, algorithm: string, plaintext: Uint8Array): Buffer {
  const { publicKey } = openKeyPair(token, 'ENCRYPT_DECRYPT', algorithm);
  const padding = constants.RSA_PKCS1_OAEP_PADDING;
  try {
    return publicEncrypt({ key: publicKey, padding, oaepHash: oaepHash(algorithm) }, plaintext);
  } catch {
    throw new EngineError('refused', 'the plaintext is too long for the key');
  }
}

/**
 * Decrypts with Web Crypto, the only API that decrypts RSA on the thread pool. Throws `invalid-ciphertext`,
 * whatever the cause.
 */
async function decrypt(token: OpenedToken, algorithm: string, ciphertext: Uint8Array): Promise<Buffer> {
  const { privateKey } = openKeyPair(token, 'ENCRYPT_DECRYPT', algorithm);
  const hash = oaepHash(algorithm).replace('sha', 'SHA-');
  const key = privateKey.toCryptoKey({ name: 'RSA-OAEP', hash }, false, ['decrypt']);
  try {
    return Buffer.from(await subtle.decrypt('RSA-OAEP', key, Buffer.from(ciphertext)));
  } catch {
    throw new EngineError('invalid-ciphertext', 'the ciphertext does not decrypt');
  }
}
