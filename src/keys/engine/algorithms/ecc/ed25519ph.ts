/**
 * Signs and verifies with Ed25519ph, which signs the SHA-512 hash of a message (RFC 8032, section 5.1).
 *
 * Node lacks this variant, and the `ed25519ph` of @noble/curves cannot accept a hash that the client has
 * computed. This file therefore instantiates that library's EdDSA with the same parameters, except that the
 * message is hashed beforehand.
 */
import { hash } from 'node:crypto';
import { eddsa } from '@noble/curves/abstract/edwards.js';
import { ed25519 } from '@noble/curves/ed25519.js';
import type { Signer } from '../signer.ts';

/** `dom2(1, "")` of RFC 8032, section 2: the message is prehashed, and the context is empty. */
const DOMAIN = Buffer.from('SigEd25519 no Ed25519 collisions\x01\x00');

const sha512 = (data: Uint8Array) => hash('sha512', data, 'buffer');

const ofHash = eddsa(ed25519.Point, sha512, {
  // `data` can contain a secret, so it is not copied into Node's shared pool of buffers.
  domain: (data) => Uint8Array.of(...DOMAIN, ...data),
  // Prunes the secret scalar (RFC 8032, section 5.1.5, step 2).
  adjustScalarBytes(scalar) {
    const bytes = new Uint8Array(scalar);
    bytes[0] = (bytes[0] ?? 0) & 0b1111_1000;
    bytes[31] = ((bytes[31] ?? 0) & 0b0111_1111) | 0b0100_0000;
    return bytes;
  },
});

/** Returns the hash to sign. As on AWS, a `DIGEST` is hashed again (KMS API reference, "Sign"). */
const prehash = (type: string, message: Uint8Array): Uint8Array =>
  type === 'PRE_HASH' ? message : sha512(message);

export const ed25519phSigner: Signer = {
  sign({ privateKey }, { type, message }) {
    const secret = privateKey.export({ format: 'raw-private' });
    try {
      return Buffer.from(ofHash.sign(prehash(type, message), secret));
    } finally {
      secret.fill(0);
    }
  },
  verify({ publicKey }, { type, message }, signature) {
    const point = publicKey.export({ format: 'raw-public' });
    try {
      return ofHash.verify(signature, prehash(type, message), point, { zip215: false });
    } catch {
      // The library throws for signatures of a wrong size.
      return false;
    }
  },
};
