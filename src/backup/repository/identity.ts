/**
 * Reads repository.json, the identity file that marks a folder or bucket as a backup repository. This module
 * is separate from repository.ts, so that the supervisor loads less code.
 */

import type { BucketClient } from '@lockholm/platform/bucket/client';
import { BackupError, damagedFile, developmentBackup } from '../errors.ts';

/** The two methods of `Repository` that are needed here. */
interface Files {
  size(name: string): Promise<number | undefined>;
  read(name: string, at: number, size: number): Promise<Buffer>;
}

export const IDENTITY_FILE = 'repository.json';

/**
 * The version of the repository's format. There is no format 3, because one flipped bit would turn that digit
 * into the format of a development version, and the repository would be refused instead of repaired.
 */
export const FORMAT = 4;
/** How the identity file of a development version begins. packaging/lockholm-pull.sh checks for it too. */
const DEVELOPMENT_START = /^\{"format":[12],/;
const MAX_BYTES = 1024;

export interface RepositoryIdentity {
  readonly format: typeof FORMAT;
  readonly id: string;
}

export const identityText = (id: string): string => `${JSON.stringify({ format: FORMAT, id })}\n`;

/** Returns the error for a place that has no repository. */
export const noRepository = (): BackupError =>
  new BackupError(
    'unavailable',
    `${IDENTITY_FILE} is missing: mount the repository's disk, check its address, or create one with lockholm backup init`,
  );

/** Throws BackupError `development` if `content` is the identity file of a development version. */
export function refuseDevelopmentIdentity(content: Buffer | string | undefined, place?: string): void {
  if (DEVELOPMENT_START.test(content?.toString() ?? '')) throw developmentBackup(place);
}

/**
 * Rejects with BackupError `development` if a development version wrote the repository. It only reads, and
 * needs no seal. A repository whose identity file is missing or unreadable passes, because the code that uses
 * the repository reports the cause, and checks the format of each recovery point (archive.ts).
 */
export async function refuseDevelopmentRepository(repository: Files, place?: string): Promise<void> {
  const read = async () =>
    (await repository.size(IDENTITY_FILE)) ? repository.read(IDENTITY_FILE, 0, MAX_BYTES) : undefined;
  refuseDevelopmentIdentity(await read().catch(() => undefined), place);
}

/** Like `refuseDevelopmentRepository`, for the objects of a bucket. */
export async function refuseDevelopmentBucket(client: Pick<BucketClient, 'url' | 'get'>): Promise<void> {
  refuseDevelopmentIdentity(await client.get(IDENTITY_FILE, MAX_BYTES).catch(() => undefined), client.url);
}

/** Rejects with BackupError unless this is a repository of a known format. */
export async function readIdentity(repository: Files): Promise<RepositoryIdentity> {
  if ((await repository.size(IDENTITY_FILE)) === undefined) throw noRepository();
  const content = (await repository.read(IDENTITY_FILE, 0, MAX_BYTES)).toString();
  refuseDevelopmentIdentity(content);
  const [, format, id] = /^\{"format":(\d+),"id":"([0-9A-Za-z-]{1,64})"/.exec(content) ?? [];
  if (id === undefined) throw damagedFile(IDENTITY_FILE);
  if (format !== `${FORMAT}`)
    throw new BackupError('newer', `${IDENTITY_FILE} has format ${format}: use the Lockholm that wrote it`);
  return { format: FORMAT, id };
}
