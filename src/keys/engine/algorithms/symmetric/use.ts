/** Implements Encrypt, Decrypt, ReEncrypt and GenerateDataKey for symmetric KMS keys. */
import type { Handlers } from '../../handlers.ts';
import type { OpenToken } from '../../opened-tokens.ts';
import { generateRandom } from '../../random.ts';
import { plaintextFor } from '../recipient/envelope.ts';
import { SymmetricCipher } from './cipher.ts';

const NOTHING = Buffer.alloc(0);

/** Returns the handlers for SYMMETRIC_DEFAULT keys. `open` decrypts the stored key material. */
export function symmetricUses(
  open: OpenToken,
): Handlers<'encrypt' | 'decrypt' | 'reEncrypt' | 'generateDataKey'> {
  const cipher = new SymmetricCipher();
  return {
    encrypt(request) {
      const key = open(request);
      return { ciphertext: cipher.encrypt(key, request.plaintext, request.context) };
    },
    decrypt(request) {
      const key = open(request);
      const plaintext = cipher.decrypt(key, request.ciphertext, request.context);
      // `check` marks a dry run, whose reply has no plaintext.
      if (!request.check) return { plaintext: plaintextFor(request.recipient, plaintext) };
      plaintext.fill(0);
      return { plaintext: NOTHING };
    },
    reEncrypt(request) {
      const source = open({ token: request.sourceToken, binding: request.sourceBinding });
      const destination = open({ token: request.destinationToken, binding: request.destinationBinding });
      const plaintext = cipher.decrypt(source, request.ciphertext, request.sourceContext);
      const ciphertext = cipher.encrypt(destination, plaintext, request.destinationContext);
      plaintext.fill(0);
      return { ciphertext };
    },
    generateDataKey(request) {
      const key = open(request);
      const plaintext = generateRandom(request.length);
      const ciphertext = cipher.encrypt(key, plaintext, request.context);
      const given = request.withPlaintext ? plaintextFor(request.recipient, plaintext) : NOTHING;
      if (!request.withPlaintext) plaintext.fill(0);
      return { plaintext: given, ciphertext };
    },
  };
}
