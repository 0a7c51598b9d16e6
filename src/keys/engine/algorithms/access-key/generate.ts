/** Generates the secret of an access key. As on AWS, it has 40 base64 characters (240 random bits). */
import { randomBytes } from '@lockholm/base/crypto/random';

const SECRET_BYTES = 30;
/**
 * The random bytes in the secret of an external key store (XKS) proxy. AWS KMS requires 43 to 64 characters,
 * and 36 bytes give 48.
 */
const XKS_SECRET_BYTES = 36;

/**
 * Returns a new secret as ASCII bytes, which the caller erases. `usage` is `xks` for an XKS proxy's secret.
 */
export function generateAccessKeySecret(usage = ''): Buffer {
  const raw = randomBytes(usage === 'xks' ? XKS_SECRET_BYTES : SECRET_BYTES);
  const secret = Buffer.from(raw.toString('base64'), 'ascii');
  raw.fill(0);
  return secret;
}
