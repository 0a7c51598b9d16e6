/**
 * Signs and verifies with Ed25519ph (RFC 8032, section 5.1) in JavaScript, for a process that cannot use
 * OpenSSL (keys/algorithms/digests.ts).
 *
 * The `ed25519ph` of @noble/curves cannot accept a hash that the client has computed. This file therefore
 * instantiates that library's EdDSA with the same parameters, except that the message is hashed beforehand.
 */
import { hash } from 'node:crypto';
import { eddsa } from '@noble/curves/abstract/edwards.js';
import { ed25519 } from '@noble/curves/ed25519.js';
import type { DigestSigner } from '../../../algorithms/digest-signer.ts';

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

export const ed25519phInJavaScript: DigestSigner = {
  sign(privateKey, digest) {
    const secret = privateKey.export({ format: 'raw-private' });
    try {
      return Buffer.from(ofHash.sign(digest, secret));
    } finally {
      secret.fill(0);
    }
  },
  verify(publicKey, digest, signature) {
    const point = publicKey.export({ format: 'raw-public' });
    try {
      return ofHash.verify(signature, digest, point, { zip215: false });
    } catch {
      // The library throws for signatures of a wrong size.
      return false;
    }
  },
};
