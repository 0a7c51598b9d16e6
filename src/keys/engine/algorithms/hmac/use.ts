/** Implements GenerateMac and VerifyMac in the engine, with HMAC (RFC 2104) over the raw message. */
import { createHmac, timingSafeEqual } from 'node:crypto';
import type { Handlers } from '../../handlers.ts';
import type { OpenedToken, OpenToken } from '../../opened-tokens.ts';
import { EngineError } from '../../protocol/messages.ts';
import { keySpecOf } from '../key-material.ts';
import { isHmacKeySize } from './import.ts';

/** KMS API reference, "GenerateMac": 1 to 4,096 bytes. */
const MAX_MESSAGE = 4096;

/**
 * Returns the HMAC handlers. Verification compares in constant time. `open` decrypts the stored key material.
 */
export const hmacUses = (open: OpenToken): Handlers<'generateMac' | 'verifyMac'> => ({
  generateMac(request) {
    const key = open(request);
    return { mac: macOf(key, request.message) };
  },
  verifyMac(request) {
    const key = open(request);
    const expected = macOf(key, request.message);
    return { valid: expected.length === request.mac.length && timingSafeEqual(expected, request.mac) };
  },
});

/** Computes the MAC. The key spec determines the hash, because it has exactly one algorithm. */
function macOf({ binding, secret }: OpenedToken, message: Uint8Array): Buffer {
  const { family, size } = keySpecOf(binding);
  if (family !== 'hmac' || !isHmacKeySize(secret.symmetricKeySize ?? 0, size))
    throw new EngineError('refused', 'the key material does not support this operation');
  if (message.length < 1 || message.length > MAX_MESSAGE)
    throw new EngineError('refused', 'a message has 1 to 4,096 bytes');
  return createHmac(`sha${size}`, secret).update(message).digest();
}
