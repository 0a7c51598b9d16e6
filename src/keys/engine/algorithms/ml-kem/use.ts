/** Encapsulate and Decapsulate: ML-KEM (FIPS 203, sections 7.2 and 7.3). */
import { decapsulate, encapsulate, type KeyObject } from 'node:crypto';
import type { Handlers } from '../../lanes/lane.ts';
import type { OpenToken } from '../../opened-tokens.ts';
import { EngineError } from '../../protocol/messages.ts';
import { openKeyPair } from '../key-pair.ts';

/** Returns the ML-KEM handlers. They refuse keys of any other usage. */
export const mlKemUses = (open: OpenToken): Handlers<'encapsulate' | 'decapsulate'> => ({
  encapsulate(request) {
    const token = open(request);
    const { publicKey } = openKeyPair(token, 'ENCAPSULATE_DECAPSULATE', 'ML_KEM');
    const { sharedKey: sharedSecret, ciphertext } = encapsulate(publicKey);
    return { sharedSecret, ciphertext };
  },
  decapsulate(request) {
    const token = open(request);
    const { privateKey } = openKeyPair(token, 'ENCAPSULATE_DECAPSULATE', 'ML_KEM');
    return { sharedSecret: decapsulateSecret(privateKey, request.ciphertext) };
  },
});

/**
 * Fails only if the size is wrong. Other invalid ciphertexts yield a pseudorandom secret (implicit
 * rejection).
 */
function decapsulateSecret(key: KeyObject, ciphertext: Uint8Array): Buffer {
  try {
    return decapsulate(key, ciphertext);
  } catch {
    throw new EngineError('invalid-ciphertext', 'the ciphertext does not decrypt');
  }
}
