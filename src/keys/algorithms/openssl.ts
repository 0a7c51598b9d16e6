/**
 * Signs and verifies digests with the OpenSSL that is part of Node, through `node:ffi`. `node:crypto` hashes
 * whatever it signs (nodejs/node#62345). OpenSSL does the whole operation, and this file only copies bytes.
 *
 * OpenSSL receives two kinds of pointers: those that it has returned, and the addresses of the fixed buffers
 * below. No pointer leaves this file. The addresses are taken while binding, so signing still works after the
 * process has dropped the permission `ffi`. Every call is synchronous, so operations can share the buffers.
 *
 * The manual pages are EVP_PKEY_sign(3), EVP_PKEY_verify(3), d2i_PrivateKey(3), and EVP_SIGNATURE-ECDSA(7),
 * EVP_SIGNATURE-ED25519(7) and EVP_SIGNATURE-ML-DSA(7), of OpenSSL 3.5.
 */
import type { KeyObject } from 'node:crypto';
import { loadFfi } from '@lockholm/base/ffi';
import type { DigestSigner } from './digest-signer.ts';

interface Algorithm {
  /** OpenSSL's name for the algorithm. */
  readonly name: string;
  /** The shortest and the longest digest, in bytes. */
  readonly digestSizes: readonly [min: number, max: number];
  /** Whether the digest is an external `mu`, which OpenSSL accepts in the place of a message. */
  readonly isMu: boolean;
}

/** The algorithm for each type of key. */
const algorithms: ReadonlyMap<string, Algorithm> = new Map([
  ['ec', { name: 'ECDSA', digestSizes: [1, 1024], isMu: false }],
  ['ed25519', { name: 'ED25519ph', digestSizes: [64, 64], isMu: false }],
  ['ml-dsa-44', { name: 'ML-DSA-44', digestSizes: [64, 64], isMu: true }],
  ['ml-dsa-65', { name: 'ML-DSA-65', digestSizes: [64, 64], isMu: true }],
  ['ml-dsa-87', { name: 'ML-DSA-87', digestSizes: [64, 64], isMu: true }],
]);

/** The architectures on which pointers, `long` and `size_t` have 64 bits, as `functions` assumes. */
const ARCHITECTURES = ['x64', 'arm64'];
const functions = {
  d2i_AutoPrivateKey: { arguments: ['pointer', 'pointer', 'i64'], return: 'pointer' },
  d2i_PUBKEY: { arguments: ['pointer', 'pointer', 'i64'], return: 'pointer' },
  EVP_PKEY_free: { arguments: ['pointer'], return: 'void' },
  EVP_SIGNATURE_fetch: { arguments: ['pointer', 'pointer', 'pointer'], return: 'pointer' },
  EVP_SIGNATURE_free: { arguments: ['pointer'], return: 'void' },
  EVP_PKEY_CTX_new_from_pkey: { arguments: ['pointer', 'pointer', 'pointer'], return: 'pointer' },
  EVP_PKEY_CTX_ctrl_str: { arguments: ['pointer', 'pointer', 'pointer'], return: 'i32' },
  EVP_PKEY_CTX_free: { arguments: ['pointer'], return: 'void' },
  EVP_PKEY_sign_init_ex2: { arguments: ['pointer', 'pointer', 'pointer'], return: 'i32' },
  EVP_PKEY_sign_message_init: { arguments: ['pointer', 'pointer', 'pointer'], return: 'i32' },
  EVP_PKEY_sign: { arguments: ['pointer', 'pointer', 'pointer', 'pointer', 'u64'], return: 'i32' },
  EVP_PKEY_verify_init_ex2: { arguments: ['pointer', 'pointer', 'pointer'], return: 'i32' },
  EVP_PKEY_verify_message_init: { arguments: ['pointer', 'pointer', 'pointer'], return: 'i32' },
  EVP_PKEY_verify: { arguments: ['pointer', 'pointer', 'u64', 'pointer', 'u64'], return: 'i32' },
  ERR_clear_error: { arguments: [], return: 'void' },
} as const;

const NULL = 0n;
/** Fits the largest key and signature, those of ML-DSA-87. */
const BUFFER_SIZE = 8192;

/** Memory outside the JavaScript heap, whose address never changes. */
class FixedBuffer {
  readonly #memory = new ArrayBuffer(BUFFER_SIZE);
  readonly #bytes = new Uint8Array(this.#memory);
  readonly #words = new BigUint64Array(this.#memory);
  readonly address = loadFfi().getRawPointer(this.#memory);

  /** Copies the bytes into the buffer, and returns its address. Throws a RangeError if they do not fit. */
  put(bytes: Uint8Array): bigint {
    this.#bytes.set(bytes);
    return this.address;
  }

  /** Stores a C string, and returns its address. */
  putText(text: string): bigint {
    return this.put(Buffer.from(`${text}\0`));
  }

  /** Stores a pointer or a `size_t`, and returns its address. */
  putWord(word: bigint): bigint {
    this.#words[0] = word;
    return this.address;
  }

  getWord(): number {
    return Number(this.#words[0]);
  }

  /** Returns a copy of the first bytes. Throws a RangeError if the buffer is shorter. */
  get(size: number): Buffer {
    return Buffer.from(new Uint8Array(this.#memory, 0, size));
  }

  erase(): void {
    this.#bytes.fill(0);
  }
}

/**
 * Binds OpenSSL's functions, and returns a signer that uses them. Throws if that is not possible or not
 * permitted. The signer throws if a key or the length of a digest does not suit its algorithms.
 */
export function bindOpenSsl(): DigestSigner {
  check(ARCHITECTURES.includes(process.arch), `be called on ${process.arch}`);
  // The library object MUST NOT be kept: it could bind more functions after the permission is dropped.
  const ssl = loadFfi().dlopen(null, functions).functions;
  const [input, output, word] = [new FixedBuffer(), new FixedBuffer(), new FixedBuffer()];
  const copies = new WeakMap<KeyObject, bigint>();
  const unusedCopies = new FinalizationRegistry<bigint>((copy) => ssl.EVP_PKEY_free(copy));

  /** Returns an EVP_PKEY with a copy of the key. It is freed after the KeyObject has been collected. */
  function copyOf(key: KeyObject): bigint {
    const known = copies.get(key);
    if (known !== undefined) return known;
    const isPrivate = key.type === 'private';
    const decode = isPrivate ? ssl.d2i_AutoPrivateKey : ssl.d2i_PUBKEY;
    const der = key.export({ format: 'der', type: isPrivate ? 'pkcs8' : 'spki' });
    try {
      const copy = decode(NULL, word.putWord(input.put(der)), sizeOf(der));
      check(copy !== NULL, 'decode the key');
      unusedCopies.register(key, copy);
      copies.set(key, copy);
      return copy;
    } finally {
      der.fill(0);
      input.erase();
    }
  }

  /** Runs `work` with an EVP_PKEY_CTX that is initialized for one operation with the key. */
  function withContext<T>(
    operation: 'sign' | 'verify',
    key: KeyObject,
    { name, isMu }: Algorithm,
    work: (context: bigint) => T,
  ): T {
    let context = NULL;
    let algorithm = NULL;
    try {
      context = ssl.EVP_PKEY_CTX_new_from_pkey(NULL, copyOf(key), NULL);
      check(context !== NULL, 'use the key');
      algorithm = ssl.EVP_SIGNATURE_fetch(NULL, input.putText(name), NULL);
      check(algorithm !== NULL, `find ${name}`);
      const initialize = ssl[`EVP_PKEY_${operation}_${isMu ? 'message_init' : 'init_ex2'}`];
      check(initialize(context, algorithm, NULL) === 1, `initialize ${name}`);
      if (isMu)
        check(ssl.EVP_PKEY_CTX_ctrl_str(context, input.putText('mu'), output.putText('1')) > 0, 'accept mu');
      return work(context);
    } finally {
      // Both functions accept NULL.
      ssl.EVP_PKEY_CTX_free(context);
      ssl.EVP_SIGNATURE_free(algorithm);
      // Node would report a leftover error as the cause of its own next failure.
      ssl.ERR_clear_error();
    }
  }

  return {
    sign(key, digest) {
      if (key.type !== 'private') throw new TypeError('only a private key can sign');
      return withContext('sign', key, algorithmFor(key, digest), (context) => {
        // OpenSSL reads the size of the buffer from this word, and replaces it with that of the signature.
        const size = word.putWord(BigInt(BUFFER_SIZE));
        const result = ssl.EVP_PKEY_sign(context, output.address, size, input.put(digest), sizeOf(digest));
        check(result === 1, 'sign');
        return output.get(word.getWord());
      });
    },
    verify(key, digest, signature) {
      const algorithm = algorithmFor(key, digest);
      if (signature.length > BUFFER_SIZE) return false;
      return withContext('verify', key, algorithm, (context) => {
        const [signatureAt, digestAt] = [output.put(signature), input.put(digest)];
        // The result is 0 for a wrong signature, and negative for a malformed one or any other failure.
        return ssl.EVP_PKEY_verify(context, signatureAt, sizeOf(signature), digestAt, sizeOf(digest)) === 1;
      });
    },
  };
}

/** Returns the key's algorithm. Throws if there is none, or if it takes no digest of this length. */
function algorithmFor(key: KeyObject, digest: Uint8Array): Algorithm {
  const algorithm = algorithms.get(key.asymmetricKeyType ?? '');
  if (algorithm === undefined) throw new TypeError('the key has no algorithm for digests');
  const [min, max] = algorithm.digestSizes;
  if (digest.length < min || digest.length > max) throw new RangeError('the digest has a wrong length');
  return algorithm;
}

const sizeOf = (bytes: Uint8Array): bigint => BigInt(bytes.length);

function check(hasSucceeded: boolean, step: string): void {
  if (!hasSucceeded) throw new Error(`OpenSSL cannot ${step}`);
}
