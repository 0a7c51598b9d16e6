/**
 * Stores a backup repository in an S3 bucket. Files are encrypted first (cipher.ts), and so are the names of
 * *copies*, the files that hold objects and volume blocks, so that the provider sees only ciphertext:
 * docs/internals/formats/backups.md#a-repository-in-a-bucket.
 */

import { buffer } from 'node:stream/consumers';
import { randomUUID } from '@lockholm/base/crypto/random';
import { assertDefined } from '@lockholm/base/ids';
import { LruCache } from '@lockholm/base/lru-cache';
import { release } from '@lockholm/base/release-buffer';
import type { BucketClient } from '@lockholm/platform/bucket/client';
import { BucketError } from '@lockholm/platform/bucket/errors';
import { BackupError, missingFile } from '../errors.ts';
import {
  CHUNK_SIZE,
  generationIn,
  HEADER_SIZE,
  Layout,
  matchesHash,
  type RepositoryCipher,
} from './cipher.ts';
import { COPY_CHUNK } from './copies.ts';
import { IDENTITY_FILE, identityText } from './identity.ts';
import { requireRepository, type WritableRepository } from './repository.ts';
import { isRefusedWrite } from './reserve.ts';

/**
 * A bucket, or a copy of its objects in a folder (off-site-runs.ts). In this file, a key is the name of an S3
 * object.
 */
export type ObjectStore = Pick<
  BucketClient,
  'url' | 'list' | 'size' | 'get' | 'read' | 'put' | 'remove' | 'checkAccess' | 'keepsVersions'
>;

/** Objects up to this size are fetched with one request. */
const SMALL_BYTES = 128 * 1024;
/**
 * A read of `COPY_CHUNK` bytes is usually followed by the next one, so it fetches this many encrypted chunks.
 */
const READ_AHEAD_CHUNKS = 128;
/** Bounds the memory that a hostile listing can take. */
const MAX_LISTED = 2_000_000;
/**
 * An object that reserves space for keys and permissions, and is removed when the bucket is full. Content is
 * copied only while the object exists (reserve.ts).
 */
const RESERVE_KEY = 'probe/reserve';
const RESERVE_BYTES = 8 * 1024 * 1024;
/**
 * Copies are listed in groups, by the first six bits of their encrypted names. The map has the start of each
 * group's keys.
 */
const GROUPS = new Map(
  Array.from({ length: 64 }, (_, bits) => {
    const first = Buffer.of(bits << 2);
    return [
      `files/${first.toString('hex')}`,
      `0${first.toString('hex')[0]}/${first.toString('base64url')[0]}`,
    ];
  }),
);
/** Up to this many copies are listed as one group, because each group costs a request. */
const FEW_COPIES = 1000;
/** The name of that single group. It differs from all names in `GROUPS`. */
const ALL_COPIES = 'files/ff';

async function listGroups(client: ObjectStore, copies: string): Promise<string[]> {
  let count = 0;
  for await (const _ of client.list(`${copies}/`)) if (++count > FEW_COPIES) return [...GROUPS.keys()];
  return [ALL_COPIES];
}

/**
 * Returns the generation of the seal (its number, which each rotation increases) that a copy is encrypted
 * for, or NaN if the key is not that of a copy.
 */
export const generationOfCopy = (objectKey: string): number =>
  Number(/^files\/(\d{1,9})\/0[0-9a-f]\/[\w-]+$/.exec(objectKey)?.[1]);

/** Creates an empty repository under an unused prefix. Rejects with BackupError or BucketError. */
export async function initBucketRepository(client: ObjectStore, id: string): Promise<void> {
  const notEmpty = new BackupError('target', `${client.url} is not empty: name an unused prefix`);
  for await (const { key } of client.list()) if (!key.startsWith('probe/')) throw notEmpty;
  await client.checkAccess();
  if (!(await client.put(IDENTITY_FILE, Buffer.from(identityText(id)), { ifAbsent: true }))) throw notEmpty;
}

/** Returns the keys in a folder of the bucket, in order. */
export async function listKeys(client: ObjectStore, folder: string, start = ''): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of client.list(`${folder}/${start}`))
    if (keys.push(key) > MAX_LISTED)
      throw new BackupError('unavailable', `${client.url}/${folder} has too many objects`);
  return keys.sort();
}

/** One object in the bucket. It caches the part that was read last. */
class StoredFile {
  readonly layout: Layout;
  readonly #client: ObjectStore;
  readonly #cipher: RepositoryCipher;
  readonly #name: string;
  readonly #key: string;
  readonly #size: number;
  /** The whole of a small object, or the header of a large one. */
  #start: Buffer | undefined;
  #window: { readonly at: number; readonly bytes: Buffer } = { at: 0, bytes: Buffer.alloc(0) };

  constructor(client: ObjectStore, cipher: RepositoryCipher, name: string, key: string, size: number) {
    this.layout = new Layout(key, size);
    this.#client = client;
    this.#cipher = cipher;
    this.#name = name;
    this.#key = key;
    this.#size = size;
  }

  async read(at: number, size: number): Promise<Buffer> {
    const end = Math.min(at + size, this.layout.size);
    let window = this.#window;
    if (this.#start === undefined || at < window.at || end > window.at + window.bytes.length) {
      const first = Math.min(Math.floor(at / CHUNK_SIZE), this.layout.chunks - 1);
      const after = Math.max(
        Math.ceil(end / CHUNK_SIZE),
        first + (size < COPY_CHUNK ? 1 : READ_AHEAD_CHUNKS),
      );
      window = { at: first * CHUNK_SIZE, bytes: await this.#decrypt(first, after) };
      this.#window = window;
    }
    return window.bytes.subarray(at - window.at, end - window.at);
  }

  /** If the file is an intact recovery point of another seal, returns its unencrypted part (the outline). */
  async outline(): Promise<{ seal: number; text: string } | undefined> {
    const header = await this.#header();
    if (this.#cipher.isOwn(header)) return undefined;
    if (!(await matchesHash(this.#key, this.#client.read(this.#key, { end: this.#size })))) return undefined;
    const text = (await this.#fetch(this.layout.outlineAt, this.layout.hashAt)).toString();
    return { seal: generationIn(header), text };
  }

  async #decrypt(first: number, after: number): Promise<Buffer> {
    const header = await this.#header();
    if (!this.#cipher.isOwn(header)) throw this.#damaged('damaged, or encrypted for another seal');
    const stored = await this.#fetch(this.layout.chunkAt(first), this.layout.chunkAt(after));
    const bytes = this.#cipher.decrypt(this.#key, header, this.layout, first, stored);
    if (bytes === undefined) throw this.#damaged('damaged');
    return bytes;
  }

  async #header(): Promise<Buffer> {
    if (this.layout.size < 0) throw this.#damaged('damaged');
    this.#start ??= await this.#fetch(0, this.#size <= SMALL_BYTES ? this.#size : HEADER_SIZE);
    return this.#start.subarray(0, HEADER_SIZE);
  }

  async #fetch(start: number, end: number): Promise<Buffer> {
    if (this.#start !== undefined && end <= this.#start.length) return this.#start.subarray(start, end);
    return buffer(this.#client.read(this.#key, { start, end })).catch((error: unknown) => {
      const code = error instanceof BucketError && error.code;
      throw code === 'missing' || code === 'damaged' ? this.#damaged(code) : error;
    });
  }

  #damaged(problem: string): BackupError {
    const where = this.#key === this.#name ? '' : ` (${this.#key})`;
    return new BackupError('damaged', `${this.#name}${where} is ${problem}`);
  }
}

/** Streams a file to the bucket. The object appears only when `finish` is called. */
function beginUpload(client: ObjectStore, cipher: RepositoryCipher, key: string, replaces = false) {
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  const writer = writable.getWriter();
  let outline = '';
  const ifAbsent = !replaces;
  // Only this upload refers to the encrypted chunks, so their memory is freed once they are stored. If the
  // store has replied before it read them, the transport first closes the connection, in this turn of the
  // event loop. Waiting for the next turn ensures that no socket still reads the freed memory.
  const onSent = (chunks: readonly Uint8Array[]) => void setImmediate(() => chunks.forEach(release));
  const stored =
    key === IDENTITY_FILE
      ? client.put(key, readable, { ifAbsent })
      : client.put(
          key,
          cipher.encrypt(key, readable, () => outline),
          { ifAbsent, onSent },
        );
  // The next call reports the failure.
  stored.catch((error: unknown) => writer.abort(error)).catch(() => undefined);
  return {
    /** Resolves when the upload no longer refers to `bytes`. */
    async write(bytes: Uint8Array): Promise<void> {
      try {
        // The client keeps the bytes that it gets, whereas the cipher copies them.
        await writer.write(key === IDENTITY_FILE ? Buffer.from(bytes) : bytes);
        // The stream has no buffer, so it accepts this write only when its reader has finished with `bytes`.
        await writer.write(Buffer.alloc(0));
      } catch {
        await stored;
      }
    },
    async finish(text: string): Promise<boolean> {
      outline = text;
      await writer.close().catch(() => undefined);
      return stored;
    },
    abort: () => void writer.abort(new Error('the upload was abandoned')).catch(() => undefined),
  };
}

export function bucketRepository(
  client: ObjectStore,
  cipher: RepositoryCipher,
  progress?: () => void,
): WritableRepository {
  const uploads = new Map<string, ReturnType<typeof beginUpload>>();
  const files = new LruCache<StoredFile>({ bytes: Infinity, sizeOf: () => 0, entries: 4 });
  const copies = `files/${cipher.generation}`;
  // Whether the first `probe` has checked the bucket's permissions.
  let isChecked = false;

  let hasReserve: Promise<boolean> | undefined;

  async function takeReserve(): Promise<boolean> {
    if ((await client.size(RESERVE_KEY)) !== undefined) return true;
    return client.put(RESERVE_KEY, Buffer.alloc(RESERVE_BYTES));
  }

  /** A handler for `catch` that frees the reserve if the store has refused a write, and rethrows. */
  async function releaseReserve(error: unknown): Promise<never> {
    hasReserve = undefined;
    if (isRefusedWrite(error)) await client.remove(RESERVE_KEY).catch(() => undefined);
    throw error;
  }

  function keyOf(name: string): string {
    if (!name.startsWith('files/')) return name;
    const encrypted = cipher.encryptName(name);
    return `${copies}/0${encrypted.toString('hex', 0, 1)[0]}/${encrypted.toString('base64url')}`;
  }

  /**
   * Opens a file, or returns undefined if it is missing. Bypasses the cache, because callers use this to
   * check whether a file still exists.
   */
  async function open(name: string): Promise<StoredFile | undefined> {
    const key = keyOf(name);
    files.delete(name);
    const size = await client.size(key);
    if (size === undefined) return undefined;
    const file = new StoredFile(client, cipher, name, key, size);
    files.set(name, file);
    return file;
  }

  const repository: WritableRepository = {
    cipher,
    async list(folder) {
      if (folder === 'partial') return [...uploads.keys()].sort();
      if (folder === 'files') return listGroups(client, copies);
      if (folder !== ALL_COPIES && !GROUPS.has(folder)) return listKeys(client, folder);
      const keys = await listKeys(client, copies, GROUPS.get(folder));
      const decrypt = (key: string) =>
        cipher.decryptName(Buffer.from(key.split('/').at(-1) ?? '', 'base64url'));
      return keys.flatMap((key) => decrypt(key) ?? []).sort();
    },
    async size(name) {
      if (name === IDENTITY_FILE) return (await client.get(name, 1024))?.length;
      const file = await open(name);
      return file && Math.max(0, file.layout.size);
    },
    async read(name, at, size) {
      const file = await (name === IDENTITY_FILE ? client.get(name, 1024) : (files.get(name) ?? open(name)));
      if (file === undefined) throw missingFile(name);
      if (!(file instanceof StoredFile)) return file.subarray(at, at + size);
      return file.read(at, size);
    },
    outline: async (name) => (await open(name))?.outline(),
    async append({ id, name, replaces }, at, bytes) {
      if (at === 0) uploads.set(id, beginUpload(client, cipher, keyOf(name), replaces));
      await assertDefined(uploads.get(id), 'upload').write(bytes).catch(releaseReserve);
    },
    publish({ id }, outline = '') {
      const upload = assertDefined(uploads.get(id), 'upload');
      uploads.delete(id);
      return upload.finish(outline).catch(releaseReserve);
    },
    async remove(name) {
      files.delete(name);
      uploads.get(name)?.abort();
      uploads.delete(name);
      if (!name.startsWith('partial/')) await client.remove(keyOf(name));
    },
    moveMarker: async () => false,
    async spaceForContent() {
      hasReserve ??= takeReserve().catch(releaseReserve);
      await hasReserve;
      return Number.MAX_SAFE_INTEGER;
    },
    keepsVersions: async () => client.keepsVersions,
    async probe() {
      await requireRepository(repository);
      if (isChecked) {
        const key = `probe/${randomUUID()}`;
        await client.put(key, Buffer.alloc(0)).catch(releaseReserve);
        await client.remove(key);
      } else await client.checkAccess().catch(releaseReserve);
      isChecked = true;
    },
    async removeEarlierCopies() {
      // The first generation has no earlier copies, so most servers can skip the listing.
      if (cipher.generation === 1) return;
      for await (const { key } of client.list('files/')) {
        if (!(generationOfCopy(key) < cipher.generation)) continue;
        await client.remove(key);
        progress?.();
      }
    },
  };
  return repository;
}
