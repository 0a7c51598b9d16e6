/**
 * Reads repository.json, the identity file that marks a folder or bucket as a backup repository. This module
 * is separate from repository.ts, so that the supervisor loads less code.
 */

import { BackupError, damagedFile } from '../errors.ts';

/** The two methods of `Repository` that are needed here. */
interface Files {
  size(name: string): Promise<number | undefined>;
  read(name: string, at: number, size: number): Promise<Buffer>;
}

export const IDENTITY_FILE = 'repository.json';

export interface RepositoryIdentity {
  readonly format: 1;
  readonly id: string;
}

export const identityText = (id: string): string => `${JSON.stringify({ format: 1, id })}\n`;

/** Returns the error for a place that has no repository. */
export const noRepository = (): BackupError =>
  new BackupError(
    'unavailable',
    `${IDENTITY_FILE} is missing: mount the repository's disk, check its address, or create one with lockholm backup init`,
  );

/** Rejects with BackupError unless this is a repository of a known format. */
export async function readIdentity(repository: Files): Promise<RepositoryIdentity> {
  if ((await repository.size(IDENTITY_FILE)) === undefined) throw noRepository();
  const content = (await repository.read(IDENTITY_FILE, 0, 1024)).toString();
  const [, format, id] = /^\{"format":(\d+),"id":"([0-9A-Za-z-]{1,64})"/.exec(content) ?? [];
  if (id === undefined) throw damagedFile(IDENTITY_FILE);
  if (format !== '1')
    throw new BackupError('newer', `${IDENTITY_FILE} has format ${format}: use the Lockholm that wrote it`);
  return { format: 1, id };
}
