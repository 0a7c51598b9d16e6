/**
 * Reads repository.json, the identity file that marks a folder or bucket as a backup repository. This module
 * is separate from repository.ts, so that the supervisor loads less code.
 */

import { unknownVersionMessage } from '@lockholm/base/unknown-version';
import { BackupError, damagedFile } from '../errors.ts';

/** The two methods of `Repository` that are needed here. */
interface Files {
  size(name: string): Promise<number | undefined>;
  read(name: string, at: number, size: number): Promise<Buffer>;
}

export const IDENTITY_FILE = 'repository.json';

/** The version of the repository's format that this release writes. */
export const FORMAT = 5;
/** The versions that it reads. A repository that an earlier release began has archives of several. */
const KNOWN_FORMATS: readonly number[] = [4, FORMAT];
const MAX_BYTES = 1024;

export interface RepositoryIdentity {
  readonly id: string;
}

export const isKnownFormat = (format: unknown): boolean => KNOWN_FORMATS.some((known) => known === format);

export const identityText = (id: string, format = FORMAT): string => `${JSON.stringify({ format, id })}\n`;

/** Whether `text` is the identity file of the repository `id`, in any known format. */
export const isIntactIdentity = (text: string, id: string): boolean =>
  KNOWN_FORMATS.some((format) => text === identityText(id, format));

/** Returns the error for a place that has no repository. */
export const noRepository = (): BackupError =>
  new BackupError(
    'unavailable',
    `${IDENTITY_FILE} is missing: mount the repository's disk, check its address, or create one with lockholm backup init`,
  );

/** Returns the text of the identity file, or undefined if it is missing. */
export async function readIdentityText(repository: Files): Promise<string | undefined> {
  if ((await repository.size(IDENTITY_FILE)) === undefined) return undefined;
  return (await repository.read(IDENTITY_FILE, 0, MAX_BYTES)).toString();
}

/** Returns BackupError `unknown-version` if the text of an identity file states an unknown format. */
export function findFormatError(text: string): BackupError | undefined {
  const format = Number(/^\{"format":(\d+)[,}]/.exec(text)?.[1] ?? FORMAT);
  if (isKnownFormat(format)) return undefined;
  return new BackupError(
    'unknown-version',
    `${unknownVersionMessage('the backup', format)}. If no other version wrote there, ${IDENTITY_FILE} is damaged: delete that file`,
  );
}

/** Rejects with BackupError unless the identity file is intact, and states a known format. */
export async function readIdentity(repository: Files): Promise<RepositoryIdentity> {
  const text = await readIdentityText(repository);
  if (text === undefined) throw noRepository();
  const error = findFormatError(text);
  if (error !== undefined) throw error;
  const id = /^\{"format":\d+,"id":"([0-9A-Za-z-]{1,64})"/.exec(text)?.[1];
  if (id === undefined) throw damagedFile(IDENTITY_FILE);
  return { id };
}
