/**
 * The encryption key of one stored object. It is stored wrapped under a data key, so the data key can be
 * replaced without re-encrypting the content.
 *
 * Subkeys are derived from the `generation`, the unique id of the object's content. The `binding` (bucket,
 * object name and generation) is the associated data of everything that is encrypted here.
 */

import { randomBytes } from '@lockholm/base/crypto/random';
import { encodeObjectBinding, type ObjectBinding } from './binding.ts';
import { derive, KEY_SIZE } from './derive.ts';
import { FIXED_NONCE, open, seal } from './gcm.ts';

/** The KDF labels of the subkeys that wrap this key, encrypt the content, and encrypt the manifest. */
const WRAP = 'lockholm/object-key/1';
const STREAM = 'lockholm/object-stream/1';
const MANIFEST = 'lockholm/object-manifest/1';

/**
 * The KDF labels for multipart metadata: the ETag and checksum of one part, and the checksums of all parts.
 */
const subjects = { part: 'lockholm/object-part/1', sums: 'lockholm/object-sums/1' } as const;
export type EnvelopeSubject = keyof typeof subjects;

export interface StreamKey {
  readonly key: Buffer;
  /** The key commitment: it is infeasible to find two keys with the same value. */
  readonly commitment: Buffer;
}

/** Holds an object key and derives a subkey for each purpose. The key bytes leave this class only wrapped. */
export class ObjectKey {
  readonly #bytes: Buffer;
  /** The key of the outer layer, if the object has two layers of encryption (DSSE-KMS). */
  readonly outer: ObjectKey | undefined;

  private constructor(bytes: Buffer, outer?: ObjectKey) {
    this.#bytes = bytes;
    this.outer = outer;
  }

  /** Takes ownership of 32 bytes that were derived for one object or part list. */
  static fromDerived(bytes: Buffer): ObjectKey {
    return new ObjectKey(bytes);
  }

  static generate(): ObjectKey {
    return new ObjectKey(randomBytes(KEY_SIZE));
  }

  static generateForTwoLayers(): ObjectKey {
    return new ObjectKey(randomBytes(KEY_SIZE), ObjectKey.generate());
  }

  /** Combines the keys of two layers, and takes ownership of both. */
  static join(inner: ObjectKey, outer: ObjectKey): ObjectKey {
    return new ObjectKey(inner.#bytes, outer);
  }

  /** Creates a key from known bytes, for test vectors. */
  static insecureFromBytes(bytes: Uint8Array): ObjectKey {
    return new ObjectKey(Buffer.from(bytes));
  }

  /**
   * Decrypts a wrapped key. Returns undefined if it was wrapped under another data key or for another object.
   */
  static unwrap(dataKey: Uint8Array, wrapped: Uint8Array, binding: ObjectBinding): ObjectKey | undefined {
    const key = derive(dataKey, WRAP, binding.generation);
    const bytes = open(key, FIXED_NONCE, encodeObjectBinding(binding), wrapped);
    key.fill(0);
    return bytes?.length === KEY_SIZE ? new ObjectKey(bytes) : undefined;
  }

  /** Encrypts this key. The nonce is fixed, so a data key MUST NOT wrap two keys for the same generation. */
  wrap(dataKey: Uint8Array, binding: ObjectBinding): Buffer {
    const key = derive(dataKey, WRAP, binding.generation);
    const wrapped = seal(key, encodeObjectBinding(binding), this.#bytes);
    key.fill(0);
    return wrapped;
  }

  /** Derives the key of a stream, which the caller erases. `salt` MUST be new for each stream. */
  streamKey(salt: Uint8Array): StreamKey {
    const both = derive(this.#bytes, STREAM, salt, 2);
    const commitment = Buffer.from(both.subarray(KEY_SIZE));
    return { key: both.subarray(0, KEY_SIZE), commitment };
  }

  /** Encrypts the manifest, which has the object's size and digests. */
  sealManifest(binding: ObjectBinding, header: Uint8Array, manifest: Uint8Array): Buffer {
    const key = derive(this.#bytes, MANIFEST, binding.generation);
    const sealed = seal(key, Buffer.concat([header, encodeObjectBinding(binding)]), manifest);
    key.fill(0);
    return sealed;
  }

  openManifest(binding: ObjectBinding, header: Uint8Array, sealed: Uint8Array): Buffer | undefined {
    const key = derive(this.#bytes, MANIFEST, binding.generation);
    const aad = Buffer.concat([header, encodeObjectBinding(binding)]);
    const manifest = open(key, FIXED_NONCE, aad, sealed);
    key.fill(0);
    return manifest;
  }

  /** Encrypts metadata. The nonce is fixed, so it MUST be called at most once per generation and subject. */
  sealFacts(subject: EnvelopeSubject, binding: ObjectBinding, facts: Uint8Array): Buffer {
    const key = derive(this.#bytes, subjects[subject], binding.generation);
    const sealed = seal(key, encodeObjectBinding(binding), facts);
    key.fill(0);
    return sealed;
  }

  openFacts(subject: EnvelopeSubject, binding: ObjectBinding, sealed: Uint8Array): Buffer | undefined {
    const key = derive(this.#bytes, subjects[subject], binding.generation);
    const facts = open(key, FIXED_NONCE, encodeObjectBinding(binding), sealed);
    key.fill(0);
    return facts;
  }

  erase(): void {
    this.#bytes.fill(0);
    this.outer?.erase();
  }
}
