/** Implements DeriveSharedSecret in the engine, with ECDH (SP 800-56A, section 5.7.1.2). */
import { diffieHellman, type KeyObject } from 'node:crypto';
import { parsePublicKey } from '@lockholm/base/crypto/untrusted';
import type { Handlers } from '../../handlers.ts';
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

/** Parses the peer's SubjectPublicKeyInfo. Returns undefined unless re-encoding yields the same bytes. */
function parsePeer(der: Uint8Array): KeyObject | undefined {
  const key = parsePublicKey(der);
  try {
    return key && publicBytes(key).equals(der) ? key : undefined;
  } catch {
    // OpenSSL parses the point at infinity, but may refuse to encode it.
    return undefined;
  }
}
