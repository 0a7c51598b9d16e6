/**
 * The known-answer tests that a process runs before it signs digests with OpenSSL. They test the binding, so
 * one key of each algorithm is enough: other curves and parameter sets use the same calls.
 */
import { createPrivateKey, createPublicKey, hash, type KeyObject, sign, verify } from 'node:crypto';
import type { DigestSigner } from './digest-signer.ts';

const hex = (...parts: readonly string[]): Buffer => Buffer.from(parts.join(''), 'hex');

interface KnownAnswer {
  readonly key: KeyObject;
  readonly digest: Buffer;
  /** A valid signature of the digest. */
  readonly signature: Buffer;
  /** Checks a new signature of the digest, without the signer that is being tested. */
  isCorrect(signature: Buffer): boolean;
}

/** Whether the signer gives the expected answers for ECDSA, Ed25519ph and ML-DSA. It may also throw. */
export const passesSelfTest = (signer: DigestSigner): boolean =>
  [ecdsa(), ed25519ph(), mlDsa()].every(({ key, digest, signature, isCorrect }) => {
    const publicKey = createPublicKey(key);
    return (
      isCorrect(signer.sign(key, digest)) &&
      signer.verify(publicKey, digest, signature) &&
      !signer.verify(publicKey, digest.toReversed(), signature)
    );
  });

/** RFC 6979, appendix A.2.5. A new signature is random, so `node:crypto` verifies it. */
function ecdsa(): KnownAnswer {
  const key = createPrivateKey({
    key: hex('c9afa9d845ba75166b5c215767b1d6934e50c3db36e89b127b8a622b120f6721'),
    format: 'raw-private',
    asymmetricKeyType: 'ec',
    namedCurve: 'prime256v1',
  });
  const message = Buffer.from('sample');
  return {
    key,
    digest: hash('sha256', message, 'buffer'),
    signature: hex(
      '3046',
      '022100efd48b2aacb6a8fd1140dd9cd45e81d69d2c877b56aaf991c34d0ea84eaf3716',
      '022100f7cb1c942d657c41d436c7a1b6e29f65f3e900dbb9aff4064dc4ab2f843acda8',
    ),
    isCorrect: (signature) => verify('sha256', message, key, signature),
  };
}

/** RFC 8032, section 7.3. */
function ed25519ph(): KnownAnswer {
  const seed = hex('833fe62409237b9d62ec77587520911e9a759cec1d19755b7da901b96dca3d42');
  const expected = hex(
    '98a70222f0b8121aa9d30f813d683f809e462b469c7ff87639499bb94e6dae41',
    '31f85042463c2a355a2003d062adf5aaa10b8c61e636062aaad11c2a26083406',
  );
  return {
    key: createPrivateKey({ key: seed, format: 'raw-private', asymmetricKeyType: 'ed25519' }),
    digest: hash('sha512', 'abc', 'buffer'),
    signature: expected,
    isCorrect: (signature) => signature.equals(expected),
  };
}

/**
 * A signature of `mu` is also a signature of the message (FIPS 204, algorithms 2 and 7), so `node:crypto`
 * supplies the answers.
 */
function mlDsa(): KnownAnswer {
  const key = createPrivateKey({ key: Buffer.alloc(32), format: 'raw-seed', asymmetricKeyType: 'ml-dsa-44' });
  const shake = (data: Buffer) => hash('shake256', data, { outputLength: 64, outputEncoding: 'buffer' });
  const publicKeyHash = shake(createPublicKey(key).export({ format: 'raw-public' }));
  const message = Buffer.from('abc');
  return {
    key,
    // The two zeros stand for pure ML-DSA, and for an empty context.
    digest: shake(Buffer.concat([publicKeyHash, Buffer.of(0, 0), message])),
    signature: sign(null, message, key),
    isCorrect: (signature) => verify(null, message, key, signature),
  };
}
