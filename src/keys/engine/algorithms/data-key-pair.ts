/**
 * Implements GenerateDataKeyPair in the engine. It generates a key pair for the client's own use, whose
 * private key is encrypted under a symmetric key.
 */
import { supportedSpec } from '@lockholm/base/aws/key-specs';
import type { Handlers } from '../handlers.ts';
import type { OpenToken } from '../opened-tokens.ts';
import { EngineError } from '../protocol/messages.ts';
import { families } from './families.ts';
import { parseKeyPair, publicBytes } from './key-pair.ts';
import { plaintextFor } from './recipient/envelope.ts';
import type { SymmetricCipher } from './symmetric/cipher.ts';

const FAMILIES: readonly string[] = ['rsa', 'ecc', 'ml-dsa', 'ml-kem'];
const NOTHING = Buffer.alloc(0);

/**
 * Returns the handler that generates RSA, ECC, ML-DSA and ML-KEM data key pairs. It refuses other specs.
 * `open` decrypts the stored material of the symmetric key.
 */
export const dataKeyPairUses = (
  open: OpenToken,
  cipher: SymmetricCipher,
): Handlers<'generateDataKeyPair'> => ({
  async generateDataKeyPair(request) {
    const token = open(request);
    const context = Buffer.from(request.context);
    const recipient = request.recipient && Buffer.from(request.recipient);
    const spec = supportedSpec(request.keyPairSpec);
    if (spec === undefined || !FAMILIES.includes(spec.family))
      throw new EngineError('refused', 'there are no data key pairs of this spec');
    const plaintext = await families[spec.family].generate(spec);
    const publicKey = publicBytes(parseKeyPair(plaintext).publicKey);
    const ciphertext = cipher.encrypt(token, plaintext, context);
    const given = request.withPlaintext ? plaintextFor(recipient, plaintext) : NOTHING;
    if (!request.withPlaintext) plaintext.fill(0);
    return { publicKey, ciphertext, plaintext: given };
  },
});
