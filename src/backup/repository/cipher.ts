/**
 * Encrypts a backup: in every repository the rows and the audit log (encrypted-records.ts), and in an S3
 * bucket also whole files and their names. An encrypted object has a header, the encrypted chunks, an outline
 * (only in a recovery point: a short summary in plaintext) and a hash:
 * docs/internals/formats/backups.md#a-repository-in-a-bucket.
 */

import { createHash, createSecretKey, hash, type KeyObject } from 'node:crypto';
import { FIXED_NONCE, GCM_NONCE_SIZE, GCM_TAG_SIZE, gcmEncrypt, gcmOpen } from '@lockholm/base/crypto/gcm';
import { derive, kdfLabel, type Label } from '@lockholm/base/crypto/kdf';
import { randomBytes } from '@lockholm/base/crypto/random';
import { release } from '@lockholm/base/release-buffer';
import { unknownVersionMessage } from '@lockholm/base/unknown-version';
import type { BackupKey } from '@lockholm/keys/seal/state';
import { BackupError } from '../errors.ts';
import { CHECKSUM_SIZE, type Checksum, startChecksum } from './checksum.ts';

export const MAGIC = Buffer.from('LHB\x01');
const IV_SIZE = 16;
const SALT_AT = 8 + IV_SIZE;
const SALT_SIZE = 32;
export const HEADER_SIZE = SALT_AT + SALT_SIZE;
export const CHUNK_SIZE = 64 * 1024;
const STORED_CHUNK_SIZE = CHUNK_SIZE + GCM_TAG_SIZE;
/** The bytes that `encryptBatch` adds. */
export const BATCH_OVERHEAD = SALT_SIZE + GCM_TAG_SIZE;
/** The id is in the names of log files, which must fit into 255 bytes even as encrypted aliases. */
const KEY_ID_DIGITS = 12;
const OUTLINE_SIZE = 2048;
const NONE = Buffer.alloc(0);

const labels = {
  file: kdfLabel('lockholm/backup-file/1', SALT_SIZE),
  name: kdfLabel('lockholm/backup-name/1', IV_SIZE),
  iv: kdfLabel('lockholm/backup-name-iv/1', 32),
};

const outlineSize = (objectKey: string): number => (objectKey.startsWith('points/') ? OUTLINE_SIZE : 0);

/** Starts the hash that ends an object. Copies, which have most of the bytes, use a cheaper checksum. */
const startHash = (objectKey: string): Checksum =>
  objectKey.startsWith('files/') ? startChecksum(objectKey) : createHash('sha256').update(objectKey);

function nonceOf(index: number, isLast: boolean): Buffer {
  const nonce = Buffer.alloc(GCM_NONCE_SIZE);
  nonce.writeBigUInt64BE(BigInt(index));
  nonce.writeUInt32BE(Number(isLast), 8);
  return nonce;
}

/**
 * The offsets of an object's parts, computed from its size. A wrong size is detected, because the last chunk
 * is authenticated as being the last.
 */
export class Layout {
  readonly chunks: number;
  /** The size of the file. */
  readonly size: number;
  readonly outlineAt: number;
  readonly hashAt: number;

  constructor(objectKey: string, objectSize: number) {
    this.hashAt = objectSize - CHECKSUM_SIZE;
    this.outlineAt = this.hashAt - outlineSize(objectKey);
    this.chunks = Math.max(1, Math.ceil((this.outlineAt - HEADER_SIZE) / STORED_CHUNK_SIZE));
    this.size = this.outlineAt - HEADER_SIZE - this.chunks * GCM_TAG_SIZE;
  }

  /** Returns the offset of a chunk in the object, or that of the end of the chunks. */
  chunkAt(index: number): number {
    return Math.min(HEADER_SIZE + index * STORED_CHUNK_SIZE, this.outlineAt);
  }
}

/** Returns whether an object matches its hash. This needs no key, so it detects damage but not forgery. */
export async function matchesHash(objectKey: string, object: AsyncIterable<Buffer>): Promise<boolean> {
  const digest = startHash(objectKey);
  let tail: Buffer = NONE;
  for await (const chunk of object) {
    const bytes = Buffer.concat([tail, chunk]);
    digest.update(bytes.subarray(0, -CHECKSUM_SIZE));
    tail = bytes.subarray(-CHECKSUM_SIZE);
  }
  return digest.digest().equals(tail);
}

/** Returns the seal's generation from an intact object's header. Throws BackupError `unknown-version`. */
export function generationIn(header: Buffer): number {
  if (MAGIC.equals(header.subarray(0, MAGIC.length))) return header.readUInt32BE(MAGIC.length);
  const version = header[MAGIC.length - 1];
  throw new BackupError('unknown-version', unknownVersionMessage('an object of the backup', version));
}

/**
 * Encrypts and decrypts a repository's files and names with the backup key of one generation of the seal.
 * Each rotation of the seal begins a generation.
 */
export class RepositoryCipher {
  readonly generation: number;
  /** Identifies the backup key, in hexadecimal. It is not secret. */
  readonly keyId: string;
  readonly #key: KeyObject;
  /** The header up to the salt. */
  readonly #start = Buffer.alloc(SALT_AT);

  constructor({ generation, key }: BackupKey) {
    this.generation = generation;
    this.#key = createSecretKey(key, 'base64');
    MAGIC.copy(this.#start);
    this.#start.writeUInt32BE(generation, MAGIC.length);
    this.#ivOf('').copy(this.#start, SALT_AT - IV_SIZE);
    this.keyId = this.#start.toString('hex', SALT_AT - IV_SIZE).slice(0, KEY_ID_DIGITS);
  }

  /** Encrypts a part of the file `name` under a key of its own, so that it can be decrypted alone. */
  encryptBatch(name: string, plaintext: Uint8Array, salt = randomBytes(SALT_SIZE)): Buffer {
    const key = this.#derive(labels.file, salt);
    const { ciphertext, tag } = gcmEncrypt(key, FIXED_NONCE, Buffer.from(name), plaintext);
    return Buffer.concat([salt, ciphertext, tag]);
  }

  /** Returns undefined unless the batch was encrypted with this key, for the file `name`. */
  decryptBatch(name: string, batch: Buffer): Buffer | undefined {
    if (batch.length < BATCH_OVERHEAD) return undefined;
    const key = this.#derive(labels.file, batch.subarray(0, SALT_SIZE));
    return gcmOpen(key, FIXED_NONCE, Buffer.from(name), batch.subarray(SALT_SIZE));
  }

  /** Whether an object with this header was encrypted with this cipher's key. */
  isOwn(header: Buffer): boolean {
    return this.#start.equals(header.subarray(0, SALT_AT));
  }

  /**
   * Encrypts a file name deterministically. Equal names give equal results, so that a file can be found
   * without an index.
   */
  encryptName(name: string): Buffer {
    const iv = this.#ivOf(name);
    const { ciphertext, tag } = gcmEncrypt(
      this.#derive(labels.name, iv),
      FIXED_NONCE,
      NONE,
      Buffer.from(name),
    );
    return Buffer.concat([iv, ciphertext, tag]);
  }

  decryptName(encrypted: Buffer): string | undefined {
    if (encrypted.length < IV_SIZE) return undefined;
    const key = this.#derive(labels.name, encrypted.subarray(0, IV_SIZE));
    return gcmOpen(key, FIXED_NONCE, NONE, encrypted.subarray(IV_SIZE))?.toString();
  }

  /** Yields the encrypted object. `outline` is called after the whole file has been read. */
  async *encrypt(
    objectKey: string,
    file: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
    outline: () => string,
    salt = randomBytes(SALT_SIZE),
  ): AsyncGenerator<Buffer> {
    const header = Buffer.concat([this.#start, salt]);
    const key = this.#derive(labels.file, salt);
    const aad = Buffer.concat([header, Buffer.from(objectKey)]);
    const digest = startHash(objectKey);
    const hashed = (...parts: Buffer[]): Buffer => {
      const bytes = Buffer.concat(parts);
      digest.update(bytes);
      return bytes;
    };
    let index = 0;
    const encryptChunk = (plaintext: Buffer, isLast: boolean): Buffer => {
      const { ciphertext, tag } = gcmEncrypt(key, nonceOf(index++, isLast), aad, plaintext);
      const stored = hashed(ciphertext, tag);
      release(ciphertext);
      return stored;
    };
    yield hashed(header);
    // A full chunk is encrypted only when more input follows, because the last chunk has a different nonce.
    const chunk = Buffer.allocUnsafe(CHUNK_SIZE);
    let size = 0;
    for await (const bytes of file)
      for (let at = 0; at < bytes.length; ) {
        if (size === CHUNK_SIZE) {
          yield encryptChunk(chunk, false);
          size = 0;
        }
        const part = bytes.subarray(at, at + CHUNK_SIZE - size);
        chunk.set(part, size);
        size += part.length;
        at += part.length;
      }
    yield encryptChunk(chunk.subarray(0, size), true);
    const padded = Buffer.from(outline().padEnd(outlineSize(objectKey)));
    if (padded.length > outlineSize(objectKey)) throw new RangeError('the outline is too long');
    yield hashed(padded);
    yield digest.digest();
  }

  /**
   * Decrypts consecutive chunks, from the one with index `first`. Returns undefined if any is not authentic.
   */
  decrypt(
    objectKey: string,
    header: Buffer,
    layout: Layout,
    first: number,
    stored: Buffer,
  ): Buffer | undefined {
    const key = this.#derive(labels.file, header.subarray(SALT_AT));
    const aad = Buffer.concat([header, Buffer.from(objectKey)]);
    const chunks: Buffer[] = [];
    for (let at = 0, index = first; at < stored.length; at += STORED_CHUNK_SIZE, index++) {
      const nonce = nonceOf(index, index === layout.chunks - 1);
      const chunk = gcmOpen(key, nonce, aad, stored.subarray(at, at + STORED_CHUNK_SIZE));
      if (chunk === undefined) return undefined;
      chunks.push(chunk);
    }
    return Buffer.concat(chunks);
  }

  #ivOf(name: string): Buffer {
    return derive(this.#key, labels.iv, hash('sha256', name, 'buffer')).subarray(0, IV_SIZE);
  }

  #derive(label: Label, context: Buffer): KeyObject {
    const bytes = derive(this.#key, label, context);
    const key = createSecretKey(bytes);
    bytes.fill(0);
    return key;
  }
}
