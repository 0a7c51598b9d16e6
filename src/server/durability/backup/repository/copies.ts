/**
 * Writes and reads copies: the files of a backup repository that each contain one whole file of the server,
 * such as a large object or a volume block. Each copy ends with the SHA-256 of its name and content.
 */

import { createHash } from 'node:crypto';
import { open } from 'node:fs/promises';
import { Gmac } from '../../../../base/crypto/gcm.ts';
import type { FileRef } from '../../../platform/database/table.ts';
import { damagedFile, missingFile } from '../errors.ts';
import { readUpTo } from './folder-reader.ts';
import type { Repository, WritableRepository } from './repository.ts';
import { aliasName, listIds, newUpload, RETIRED } from './repository.ts';

export const COPY_CHUNK = 1024 * 1024;
const HASH_SIZE = 32;

/** A handler for `catch` that returns undefined if a local file is gone or permanently unreadable. */
export function ignoreLost(error: NodeJS.ErrnoException): undefined {
  if (!['ENOENT', 'EIO', 'EACCES', 'EISDIR'].includes(error.code ?? '')) throw error;
}

/** The checksums that a database row stores for its content. */
export type Checksums = Pick<FileRef, 'gmac' | 'sha256'>;

/** A local file, or the content itself. Pass null to only check whether a copy exists. */
export type CopySource = (Checksums & { readonly path: string }) | Uint8Array | null;

/** Returns COPY_CHUNK bytes at an offset, fewer at the end, or undefined if the content is lost. */
export type ReadChunk = (at: number) => Promise<Buffer | undefined>;

/**
 * Wraps `read`, so that it returns undefined instead of the last chunk if the checksum does not match. The
 * chunks MUST be read once, in order.
 */
export function checked(read: ReadChunk, { gmac, sha256 }: Checksums): ReadChunk {
  if (gmac === undefined && sha256 === undefined) return read;
  const digest = gmac === undefined ? createHash('sha256') : new Gmac(gmac);
  const matches = () => (digest instanceof Gmac ? digest.digest() === gmac : digest.digest('hex') === sha256);
  return async (at) => {
    const chunk = await read(at);
    if (chunk === undefined) return undefined;
    digest.update(chunk);
    return chunk.length === COPY_CHUNK || matches() ? chunk : undefined;
  };
}

/**
 * Copies content to the repository, unless the repository has it. Returns false if neither the repository nor
 * the source has it. With `replaces`, an existing copy is replaced in one step, and only after the source has
 * passed its check.
 */
export async function writeCopy(
  repository: WritableRepository,
  name: string,
  source: CopySource | ReadChunk,
  progress: () => void,
  replaces = false,
): Promise<boolean> {
  if (!replaces && (await repository.size(name)) !== undefined) return true;
  if (source === null) return false;
  await using file = 'path' in source ? await open(source.path, 'r').catch(ignoreLost) : undefined;
  let read: ReadChunk;
  if ('path' in source) read = checked(async (at) => file && readUpTo(file, at, COPY_CHUNK), source);
  else if (typeof source === 'function') read = source;
  else read = async (at) => Buffer.from(source.subarray(at, at + COPY_CHUNK));
  const upload = newUpload(name, replaces);
  const digest = createHash('sha256').update(name);
  try {
    for (let at = 0; ; at += COPY_CHUNK) {
      const chunk = await read(at).catch(ignoreLost);
      if (chunk === undefined) return false;
      digest.update(chunk);
      const isLast = chunk.length < COPY_CHUNK;
      await repository.append(upload, at, isLast ? Buffer.concat([chunk, digest.digest()]) : chunk);
      progress();
      if (isLast) break;
    }
    await repository.publish(upload);
    return true;
  } finally {
    await repository.remove(upload.id);
  }
}

/**
 * Yields the files that contain a copy: first the one with its own name, then its aliases, the names that are
 * used after an interrupted removal (removals.ts).
 */
export async function* storedCopies(repository: Repository, copy: string) {
  async function* names(): AsyncGenerator<string> {
    yield copy;
    if (copy.startsWith('files/'))
      for (const id of await listIds(repository, RETIRED)) yield aliasName(copy, id);
  }
  for await (const name of names()) {
    const size = await repository.size(name);
    if (size !== undefined) yield { name, size };
  }
}

/** Rejects with BackupError `damaged` if no file holds the copy. */
export async function findCopy(repository: Repository, copy: string) {
  for await (const stored of storedCopies(repository, copy)) return stored;
  throw missingFile(copy);
}

/** Passes a copy to `take` in chunks. Rejects with BackupError `damaged`, possibly after the last chunk. */
export async function readCopy(
  repository: Repository,
  copy: string,
  take?: (chunk: Buffer, at: number) => unknown,
): Promise<void> {
  const { name, size } = await findCopy(repository, copy);
  const end = Math.max(0, size - HASH_SIZE);
  const digest = createHash('sha256').update(name);
  for (let at = 0; at === 0 || at < end; at += COPY_CHUNK) {
    const chunk = await repository.read(name, at, Math.min(COPY_CHUNK, end - at));
    digest.update(chunk);
    await take?.(chunk, at);
  }
  if (!digest.digest().equals(await repository.read(name, end, HASH_SIZE))) throw damagedFile(name);
}
