/**
 * Signs and verifies with ML-DSA and an empty context (FIPS 204, section 5.2). A message that is not RAW is
 * an external `mu` (the hash of public key and message).
 */
import { preferOpenSsl } from '../../../algorithms/digests.ts';
import { type Signer, signOnPool, verifyOnPool } from '../signer.ts';
import { mlDsaInJavaScript } from './external-mu.ts';

export const mlDsaSigner: Signer = {
  sign: ({ privateKey }, { type, message }) =>
    type === 'RAW'
      ? signOnPool(null, message, privateKey)
      : preferOpenSsl(mlDsaInJavaScript).sign(privateKey, message),
  verify: ({ publicKey }, { type, message }, signature) =>
    type === 'RAW'
      ? verifyOnPool(null, message, publicKey, signature)
      : preferOpenSsl(mlDsaInJavaScript).verify(publicKey, message, signature),
};
