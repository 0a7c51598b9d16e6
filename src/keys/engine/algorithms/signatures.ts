/**
 * Implements Sign, Verify and GetPublicKey in the engine. Each request is validated here, and then passed to
 * the signer for the key's family.
 */
import { type FamilyWith, isKeyPair } from '@lockholm/base/aws/key-specs';
import type { KeySpec } from '@lockholm/base/aws/shapes/kms';
import { messageSize } from '@lockholm/base/aws/signing-algorithms';
import type { Handlers } from '../handlers.ts';
import type { OpenedToken, OpenToken } from '../opened-tokens.ts';
import { EngineError } from '../protocol/messages.ts';
import { eccSigner } from './ecc/sign.ts';
import { keySpecOf } from './key-material.ts';
import { openKeyPair, parseTokenKeyPair, publicBytes } from './key-pair.ts';
import { mlDsaSigner } from './ml-dsa/sign.ts';
import { rsaSigner } from './rsa/sign.ts';
import type { Signer, SigningInput } from './signer.ts';

const signers: Readonly<Record<FamilyWith<'SIGN_VERIFY'>, Signer>> = {
  rsa: rsaSigner,
  ecc: eccSigner,
  'ml-dsa': mlDsaSigner,
};

/** KMS API reference, "Sign": 1 to 4,096 bytes. */
const MAX_MESSAGE = 4096;

/**
 * Returns the signature handlers. `publicKey` works for any key pair. `open` decrypts a token (stored key
 * material).
 */
export const signatureUses = (open: OpenToken): Handlers<'sign' | 'verify' | 'publicKey'> => ({
  async sign(request) {
    const token = open(request);
    const { signer, keyPair } = requireSigner(token, request);
    return { signature: await signer.sign(keyPair, request) };
  },
  async verify(request) {
    const token = open(request);
    const { signer, keyPair } = requireSigner(token, request);
    return { valid: await signer.verify(keyPair, request, request.signature) };
  },
  publicKey(request) {
    const token = open(request);
    // Throws unless the token holds the material of a KMS key.
    keySpecOf(token.binding);
    if (!isKeyPair(token.binding.keySpec as KeySpec))
      throw new EngineError('refused', 'the key has no public key');
    return { publicKey: publicBytes(parseTokenKeyPair(token).publicKey) };
  },
});

/** Returns the signer and key pair. Throws `refused` unless key, algorithm and message are compatible. */
function requireSigner(token: OpenedToken, { algorithm, type, message }: SigningInput) {
  const keyPair = openKeyPair(token, 'SIGN_VERIFY', algorithm);
  const size = messageSize(algorithm, type);
  const fits =
    size === 'any' ? message.length >= 1 && message.length <= MAX_MESSAGE : message.length === size;
  if (!fits) throw new EngineError('refused', 'the algorithm takes no such message');
  const { family } = keySpecOf(token.binding);
  return { signer: signers[family as keyof typeof signers], keyPair };
}
