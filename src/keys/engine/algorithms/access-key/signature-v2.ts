import { createHmac, type KeyObject, timingSafeEqual } from 'node:crypto';

/**
 * Verifies an AWS Signature Version 2, which is the base64 HMAC-SHA1 of `message` (S3 user guide, "Signing
 * and authenticating REST requests").
 */
export function isSignatureV2Valid(secret: KeyObject, message: Uint8Array, signature: string): boolean {
  const expected = Buffer.from(createHmac('sha1', secret).update(message).digest('base64'));
  const given = Buffer.from(signature);
  return given.length === expected.length && timingSafeEqual(given, expected);
}
