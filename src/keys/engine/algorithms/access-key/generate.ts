/** The secret of an access key: 40 characters of the base64 alphabet, 240 random bits, as on AWS. */
import { randomBytes } from '../../../../base/crypto/random.ts';

const SECRET_BYTES = 30;
/** AWS KMS requires 43 to 64 characters of an XKS proxy's secret. This gives 48. */
const XKS_SECRET_BYTES = 36;

/** Returns a new secret as ASCII bytes, which the caller erases. */
export function generateAccessKeySecret(usage = ''): Buffer {
  const raw = randomBytes(usage === 'xks' ? XKS_SECRET_BYTES : SECRET_BYTES);
  const secret = Buffer.from(raw.toString('base64'), 'ascii');
  raw.fill(0);
  return secret;
}
