/** Signatures and MACs (PKCS #11 v3.1, sections 6.1, 6.3 and 6.20 to 6.24). */
import { createHmac, hash as digestOf, sign, timingSafeEqual, verify } from 'node:crypto';
import { preferOpenSsl } from '../../algorithms/digests.ts';
import { ecdsaInJavaScript, fromCompact, toCompact } from '../../algorithms/ecdsa.ts';
import { digestInfo, modulusSize, signRsa, verifyRsa } from '../../algorithms/rsa-signatures.ts';
import { HsmError } from '../protocol/errors.ts';
import { curves, type Hash, hashes, type Mechanism } from '../protocol/mechanisms.ts';
import { curveOf } from './material.ts';
import { hashBy, requireParameter } from './parameters.ts';
import type { Permitted } from './rules.ts';

interface Message {
  readonly data: Uint8Array;
  /** Whether the client has already applied the mechanism's hash to `data`. */
  readonly isDigest: boolean;
}

/**
 * Signs and verifies with one key and mechanism. Both methods throw `data-length` for input of a wrong
 * length.
 */
export interface Signer {
  /** The size of a signature in bytes. */
  readonly size: number;
  sign(message: Message): Buffer;
  /** Checks a signature, which MUST have `size` bytes. */
  verify(message: Message, signature: Uint8Array): boolean;
}

/** The minimum padding of PKCS #1 v1.5, in bytes (RFC 8017, section 9.2). */
const PKCS1_OVERHEAD = 11;
const MAX_ECDSA_DIGEST = 1024;
const ED25519_SIGNATURE_SIZE = 64;

/**
 * Returns the signer for a key and a mechanism that `permit` (rules.ts) has allowed. Throws
 * `mechanism-parameter`.
 */
export function signerFor(permitted: Permitted, mechanism: Mechanism): Signer {
  const { scheme, key, hash } = permitted;
  if (scheme === 'pkcs1') return pkcs1(permitted);
  if (scheme === 'pss') return pss(permitted, mechanism);
  if (scheme === 'ecdsa') return ecdsa(permitted);
  // The remaining mechanisms are Ed25519, which names no hash, and HMAC.
  if (hash === undefined)
    return {
      size: ED25519_SIGNATURE_SIZE,
      sign: (message) => sign(null, whole(message), key),
      verify: (message, signature) => verify(null, whole(message), key, signature),
    };
  const mac = (message: Message): Buffer => createHmac(hash, key).update(whole(message)).digest();
  return {
    size: hashes[hash].size,
    sign: mac,
    verify: (message, signature) => timingSafeEqual(mac(message), signature),
  };
}

function whole({ data, isDigest }: Message): Uint8Array {
  requireParameter(!isDigest, 'this mechanism needs the whole message');
  return data;
}

function withLength(data: Uint8Array, min: number, max: number): Uint8Array {
  if (data.length < min || data.length > max)
    throw new HsmError('data-length', 'the data have the wrong length for this mechanism');
  return data;
}

const digest = (hash: Hash, { data, isDigest }: Message): Uint8Array =>
  isDigest ? withLength(data, hashes[hash].size, hashes[hash].size) : digestOf(hash, data, 'buffer');

function pkcs1({ key, hash }: Permitted): Signer {
  const size = modulusSize(key);
  const input = (message: Message): Uint8Array =>
    hash === undefined
      ? withLength(message.data, 0, size - PKCS1_OVERHEAD)
      : digestInfo(hash, digest(hash, message));
  return {
    size,
    sign: (message) => signRsa(key, input(message)),
    verify: (message, signature) => verifyRsa(key, input(message), signature),
  };
}

function pss({ key, hash: applied }: Permitted, mechanism: Mechanism): Signer {
  const size = modulusSize(key);
  const { saltLength = size } = mechanism;
  const hash = hashBy('type', mechanism.hash);
  requireParameter(hash === (applied ?? hash), 'the hash differs from that of the mechanism');
  requireParameter(saltLength <= size - hashes[hash].size - 2, 'the salt is too long for the key');
  const parameters = { hash, mgfHash: hashBy('mgf', mechanism.mgf), saltLength };
  const input = ({ data, isDigest }: Message): Uint8Array =>
    digest(hash, { data, isDigest: isDigest || applied === undefined });
  return {
    size,
    sign: (message) => signRsa(key, input(message), parameters),
    verify: (message, signature) => verifyRsa(key, input(message), signature, parameters),
  };
}

/** Returns an ECDSA signer, whose signatures are r || s. `node:crypto` can sign only a whole message. */
function ecdsa({ key, hash }: Permitted): Signer {
  const options = { key, dsaEncoding: 'ieee-p1363' } as const;
  const input = (message: Message): Uint8Array =>
    hash === undefined ? withLength(message.data, 1, MAX_ECDSA_DIGEST) : digest(hash, message);
  const ofDigests = preferOpenSsl(ecdsaInJavaScript);
  return {
    size: 2 * curves[curveOf(key)].size,
    sign: (message) =>
      hash && !message.isDigest
        ? sign(hash, message.data, options)
        : toCompact(key, ofDigests.sign(key, input(message))),
    verify(message, signature) {
      if (hash && !message.isDigest) return verify(hash, message.data, options, signature);
      const [signed, der] = [input(message), fromCompact(key, signature)];
      return der !== undefined && ofDigests.verify(key, signed, der);
    },
  };
}
