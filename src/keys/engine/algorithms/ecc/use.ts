/** Implements DeriveSharedSecret in the engine, with ECDH (SP 800-56A, section 5.7.1.2). */
import { createPublicKey, diffieHellman, type KeyObject } from 'node:crypto';
import type { Handlers } from '../../lanes/lane.ts';
import type { OpenToken } from '../../opened-tokens.ts';
import { EngineError } from '../../protocol/messages.ts';
import { openKeyPair, publicBytes } from '../key-pair.ts';
import { plaintextFor } from '../recipient/envelope.ts';

/**
 * Returns the ECDH handler. It refuses a public key that is not on the private key's curve. `open` decrypts
 * the stored key material.
 */
export const eccUses = (open: OpenToken): Handlers<'deriveSharedSecret'> => ({
  deriveSharedSecret(request) {
    const token = open(request);
    const { privateKey } = openKeyPair(token, 'KEY_AGREEMENT', 'ECDH');
    const publicKey = parsePeer(request.publicKey);
    if (publicKey?.asymmetricKeyDetails?.namedCurve !== privateKey.asymmetricKeyDetails?.namedCurve)
      throw new EngineError('refused', 'the public key is not a point on the curve of the key');
    const agreed = diffieHellman({ privateKey, publicKey: publicKey as KeyObject });
    return { sharedSecret: plaintextFor(request.recipient, agreed) };
  },
});

/**
 * Parses the peer's SubjectPublicKeyInfo. Returns undefined unless re-encoding yields the same bytes, because
 * OpenSSL also accepts explicit curve parameters and may mistake them for a named curve.
 */
function parsePeer(der: Uint8Array): KeyObject | undefined {
  try {
    const key = createPublicKey({ key: Buffer.from(der), format: 'der', type: 'spki' });
    return publicBytes(key).equals(der) ? key : undefined;
  } catch {
    return undefined;
  }
}
