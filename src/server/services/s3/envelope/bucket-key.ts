/**
 * The bucket key, a data key under the account's S3 root. It seals the metadata that listings and HeadObject
 * must return without the object key (docs/internals/formats/stored-object.md, "Head").
 */
import { canonicalJson } from '../../../../base/text/canonical-json.ts';
import { encodeObjectBinding, type ObjectBinding } from './binding.ts';
import { derive } from './derive.ts';
import { FIXED_NONCE, open, seal } from './gcm.ts';
import type { ChecksumKind } from './manifest.ts';
import { altered } from './object-errors.ts';
import { ObjectKey } from './object-key.ts';

const HEAD = 'lockholm/object-head/1';
const PARTS = 'lockholm/object-parts/1';

export interface ObjectHead {
  /** The algorithm and type of the object's checksum. Absent if it has none. */
  readonly checksum?: ChecksumKind;
  /** 32 hexadecimal digits: the MD5 of the plaintext under SSE-S3, random under SSE-KMS. */
  readonly etag: string;
  /** Content-Type and the other headers that are returned unchanged, keyed by lowercase name. */
  readonly headers: Readonly<Record<string, string>>;
  /** Keyed by the names after `x-amz-meta-`, in lower case. */
  readonly metadata: Readonly<Record<string, string>>;
  /** The encryption context that the client gave for its KMS key. */
  readonly context?: Readonly<Record<string, string>>;
  /** A label that does not affect how the object is stored. Absent for STANDARD. */
  readonly storageClass?: string;
  readonly tags?: Readonly<Record<string, string>>;
}

/** Seals and opens the heads of a bucket's objects. */
export class BucketKey {
  readonly #bytes: Buffer;

  /** Copies the bytes, so the caller can erase its own. */
  constructor(bytes: Uint8Array) {
    this.#bytes = Buffer.from(bytes);
  }

  /** Encrypts a head. The nonce is fixed, so a generation MUST NOT be used for more than one head. */
  sealHead(binding: ObjectBinding, head: ObjectHead): Buffer {
    const key = derive(this.#bytes, HEAD, binding.generation);
    const sealed = seal(key, encodeObjectBinding(binding), Buffer.from(canonicalJson(head)));
    key.fill(0);
    return sealed;
  }

  /** Derives the key of the part list of that generation. The caller erases it. */
  partsKey({ generation }: ObjectBinding): ObjectKey {
    return ObjectKey.fromDerived(derive(this.#bytes, PARTS, generation));
  }

  openHead(binding: ObjectBinding, sealed: Uint8Array): ObjectHead {
    const key = derive(this.#bytes, HEAD, binding.generation);
    const head = open(key, FIXED_NONCE, encodeObjectBinding(binding), sealed);
    key.fill(0);
    if (head === undefined) throw altered(binding.generation, 'its head in the index is not authentic');
    return JSON.parse(head.toString('utf8')) as ObjectHead;
  }
}
