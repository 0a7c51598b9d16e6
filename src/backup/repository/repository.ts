/**
 * Defines the storage interface of a backup repository, which folder.ts and bucket.ts implement, and the
 * names of the repository's files. A *copy* is a file that holds one whole file of the server, such as a
 * large object (docs/internals/formats/backups.md#the-repository).
 */

import { hash } from 'node:crypto';
import { basename } from 'node:path';
import { randomUUID } from '@lockholm/base/crypto/random';
import type { RepositoryCipher } from './cipher.ts';
import { IDENTITY_FILE, noRepository } from './identity.ts';
import type { RecoveryPoint } from './recovery-point.ts';

/** Storage for files that never change. An implementation MUST NOT recreate a repository that is missing. */
export interface Repository {
  /**
   * Encrypts and decrypts the rows and the audit log (encrypted-records.ts). A server's access always has it.
   * Without it, files can still be verified and copied.
   */
  readonly cipher?: RepositoryCipher | undefined;
  /**
   * Returns the full names of a folder's files, in order. An implementation may list a copy under any
   * subfolder of `files`.
   */
  list(folder: string): Promise<readonly string[]>;
  /** Returns the size in bytes, or undefined if there is no such file. */
  size(name: string): Promise<number | undefined>;
  /** Reads `size` bytes at the offset `at`. Returns fewer bytes only at the end of the file. */
  read(name: string, at: number, size: number): Promise<Buffer>;
  /**
   * If a recovery point is encrypted for another seal, returns that seal's generation and the outline (the
   * unencrypted summary) that was passed to `publish`.
   */
  outline(name: string): Promise<{ readonly seal: number; readonly text: string } | undefined>;
  /** Appends to an upload, which has `at` bytes so far. The caller may reuse `bytes` afterwards. */
  append(upload: Upload, at: number, bytes: Uint8Array): Promise<void>;
  /**
   * Durably and atomically gives an upload its name. Returns false, and drops the upload, if the name is
   * taken.
   */
  publish(upload: Upload, outline?: string): Promise<boolean>;
}

/** A repository with the additional operations that a server needs to maintain it. */
export interface WritableRepository extends Repository {
  /** Ignores a missing file. Writers reach it only through removals.ts. */
  remove(name: string): Promise<void>;
  /**
   * Durably and atomically renames an empty file within its folder. Returns false if the file is missing, or
   * the store cannot rename. Writers reach it only through removals.ts.
   */
  moveMarker(from: string, to: string): Promise<boolean>;
  /** Rejects unless the repository exists and accepts a write. */
  probe(): Promise<void>;
  /**
   * Returns the bytes that content may take (reserve.ts). It is very large if no limit is known, and negative
   * if a part of the space that is reserved for keys and permissions is in use.
   */
  spaceForContent(isBulk?: boolean): Promise<number>;
  /** Whether the store is known to keep removed files as earlier versions. */
  keepsVersions(): Promise<boolean>;
  /** Removes the copies that only an earlier seal can decrypt. No later writer has that seal. */
  removeEarlierCopies(): Promise<void>;
}

/**
 * A file that is being written. Until it is published as `name`, it is listed and removed as `id`, in
 * `partial/`.
 */
export interface Upload {
  readonly id: string;
  readonly name: string;
  /** Whether the upload replaces a damaged file. The name MUST be one whose content never changes. */
  readonly replaces?: boolean;
}

type Listing = Pick<Repository, 'list'>;

const digits = (number: number): string => String(number).padStart(12, '0');

export const newUpload = (name: string, replaces = false): Upload => ({
  id: `partial/${randomUUID()}`,
  name,
  replaces,
});
/** Returns the name of the empty file that marks the newest recovery point, so that its loss is detected. */
export const endName = (number: number): string => `end/${digits(number)}`;
export const pointName = (number: number): string => `points/${digits(number)}`;
/**
 * Returns the name of the empty file that marks that pruning has removed content of earlier recovery points.
 */
export const thinnedName = (number: number): string => `thinned/${digits(number)}`;
/** Returns the name of the empty file that marks the oldest retained recovery point. */
export const startName = (number: number): string => `start/${digits(number)}`;

/**
 * Returns the name of a file that belongs to a recovery point. It includes a unique id, because a failed
 * attempt may have left files with the same number.
 */
export const numberedName = (folder: string, number: number, id: string): string =>
  `${folder}/${digits(number)}-${id}`;

export const snapshotName = ({ number, id }: Pick<RecoveryPoint, 'number' | 'id'>): string =>
  numberedName('snapshots', number, id);

/**
 * Returns the name of the archive with the ranges (the bytes of small objects) that a content index lists.
 */
export const rangesName = (index: string): string => index.replace('content/', 'ranges/');

/** Returns the number of the recovery point that a file belongs to. */
export const pointNumberOf = (name: string): number => Number.parseInt(basename(name), 10);

/** Lists the numbered files of a folder, and ignores files of other programs. */
export const listNumbered = async (repository: Listing, folder: string): Promise<readonly string[]> =>
  (await repository.list(folder)).filter((name) => /^\d{12}(?:-[\w-]+)?$/.test(basename(name)));

const UUID = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/**
 * Lists the files of a folder whose names are UUIDs. The folder could be a symbolic link to other data, so
 * every listing that leads to removals checks the form of the names.
 */
export const listIds = async (repository: Listing, folder: string): Promise<readonly string[]> =>
  (await repository.list(folder)).map((name) => basename(name)).filter((id) => UUID.test(id));

/** The folder with the lists of removals that a former writer may still carry out (removals.ts). */
export const RETIRED = 'retired';

/** Returns the name under which a copy is stored if its own name is in a retired list. */
export const aliasName = (name: string, list: string): string => `${name}~${list}`;
export const withoutAlias = (name: string): string =>
  name.at(-37) === '~' && UUID.test(name.slice(-36)) ? name.slice(0, -37) : name;

/** Returns the folders that have the copies of whole files, in order. */
export const listShards = async (repository: Listing): Promise<readonly string[]> =>
  (await repository.list('files')).filter((name) => /^files\/[0-9a-f]{2}$/.test(name));

/** Whether a file in a folder from `listShards` is a copy, or the alias of one. */
export function isCopy(stored: string): boolean {
  const name = withoutAlias(stored);
  return name.includes('+') && name === copyName(basename(name).replaceAll('+', '/'));
}

/** Yields the names of all copies, with their aliases. */
export async function* listCopies(repository: Repository): AsyncGenerator<string> {
  for (const shard of await listShards(repository))
    for (const stored of await repository.list(shard)) if (isCopy(stored)) yield stored;
}

/** Returns the name of the copy of a whole file. `path` is relative to the data folder. */
export const copyName = (path: string): string =>
  `files/${hash('sha256', path, 'hex').slice(0, 2)}/${path.replaceAll('/', '+')}`;

/** Whether a copy is that of an object, whose name is random and so is never reused. */
export const isObjectCopy = (name: string): boolean => name.startsWith('objects+', 'files/00/'.length);

/**
 * Returns the number of the oldest retained recovery point. Files of earlier points are left over from
 * pruning.
 */
export const firstRetained = async (repository: Listing): Promise<number> =>
  pointNumberOf((await listNumbered(repository, 'start')).at(-1) ?? startName(1));

/**
 * Lists the retained recovery points, oldest first. The newest one that was written is listed even if its
 * file is missing.
 */
export async function listRecoveryPoints(repository: Listing, first: number): Promise<readonly string[]> {
  const ends = (await listNumbered(repository, 'end')).map((name) => pointName(pointNumberOf(name)));
  const names = new Set([...(await listNumbered(repository, 'points')), ...ends]);
  return [...names].filter((name) => pointNumberOf(name) >= first).sort();
}

/** Writes a small file. See `Upload.replaces`. */
export async function putFile(
  repository: Repository,
  name: string,
  content: string,
  replaces = false,
): Promise<void> {
  const upload = newUpload(name, replaces);
  await repository.append(upload, 0, Buffer.from(content));
  await repository.publish(upload);
}

/**
 * Rejects with BackupError `unavailable` unless the repository is there, even if it is damaged. A disk that
 * is not mounted lacks every file, so call this before concluding that one is missing.
 */
export async function requireRepository(repository: Pick<Repository, 'size' | 'list'>): Promise<void> {
  if ((await repository.size(IDENTITY_FILE)) !== undefined) return;
  if ((await listNumbered(repository, 'points')).length === 0) throw noRepository();
}
