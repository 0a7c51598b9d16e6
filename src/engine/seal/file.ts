/** Creates the seal file for a new data folder, and opens it for the engine that reads the root key. */
import { randomBytes } from 'node:crypto';
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  fsyncSync,
  linkSync,
  openSync,
  readSync,
  statSync,
  unlinkSync,
  writeSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { CodedError } from '../../core/errors.ts';
import { encodeSeal, parseSeal, ROOT_KEY_SIZE, SEAL_FILE_SIZE } from './format.ts';

/**
 * `exists`: it would be overwritten. `missing`, `torn`, `format`: no usable seal. `permissions`: other users can read,
 * write or replace it. `unavailable`: a system call failed. Messages say what to do next.
 */
export type SealErrorCode = 'exists' | 'missing' | 'torn' | 'format' | 'permissions' | 'unavailable';

/** The seal cannot be created or used. The message is written for the operator. */
export class SealError extends CodedError<SealErrorCode> {
  override readonly name = 'SealError';
}

const OTHERS = 0o077;
const OTHERS_WRITE = 0o022;
const STICKY = 0o1000;
const PRIVATE = 0o600;

/** Durably creates a seal with a fresh root key, for a new data folder. Throws SealError rather than overwrite one. */
export function createSealFile(path: string): void {
  if (existsSync(path)) throw new SealError('exists', `${path} exists already; a seal is never overwritten.`);
  checkSealFolder(dirname(path));
  const temporary = `${path}.${process.pid}.new`;
  try {
    writeSeal(temporary);
    // Unlike a rename, a link never replaces a file that appeared meanwhile.
    linkSync(temporary, path);
    unlinkSync(temporary);
    syncFolder(dirname(path));
  } catch (error) {
    if (existsSync(temporary)) unlinkSync(temporary);
    throw unavailable(path, error);
  }
}

/**
 * Opens and validates the seal, and returns a descriptor for an engine to read. The caller closes it. The bytes read
 * for validation are erased. Throws SealError.
 */
export function openSealFile(path: string): number {
  let fd: number;
  try {
    fd = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw code === 'ENOENT' ? missing(path) : code === 'ELOOP' ? link(path, error) : unavailable(path, error);
  }
  try {
    checkPermissions(fd, path);
    checkSealFolder(dirname(path));
    readSeal(fd, path).fill(0);
    return fd;
  } catch (error) {
    closeSync(fd);
    throw error instanceof SealError ? error : unavailable(path, error);
  }
}

/** Returns the root key, which the caller erases. Always reads from offset 0. Throws SealError for an invalid seal. */
export function readSeal(fd: number, name = 'the seal'): Buffer {
  // Read one extra byte to detect a file that is too long.
  const text = Buffer.alloc(SEAL_FILE_SIZE + 1);
  const size = readSync(fd, text, 0, text.length, 0);
  const parsed = parseSeal(text.subarray(0, size));
  text.fill(0);
  if ('rootKey' in parsed) return parsed.rootKey;
  throw parsed.problem === 'torn'
    ? new SealError('torn', `${name} is damaged. Put back the copy of it that you keep apart from the data.`)
    : new SealError('format', `${name} is not a seal file of this version of Lockholm. Check --seal.`);
}

function writeSeal(path: string): void {
  const fd = openSync(path, 'wx', PRIVATE);
  const rootKey = randomBytes(ROOT_KEY_SIZE);
  const text = encodeSeal(rootKey);
  try {
    writeSync(fd, text);
    fsyncSync(fd);
  } finally {
    rootKey.fill(0);
    text.fill(0);
    closeSync(fd);
  }
}

/** Makes the names in a folder durable. */
export function syncFolder(path: string): void {
  const fd = openSync(path, constants.O_RDONLY);
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

function checkPermissions(fd: number, path: string): void {
  const { mode } = fstatSync(fd);
  if ((mode & OTHERS) === 0) return;
  const shown = (mode & 0o777).toString(8).padStart(4, '0');
  throw new SealError(
    'permissions',
    `${path} has mode ${shown}: others may use the root key. Make it private (chmod 600 ${path}); if another user ` +
      'may have read it, create a new data folder and re-encrypt.',
  );
}

/**
 * An attacker who can write to a folder can replace the seal in it, unless only owners can rename files there (the
 * sticky bit, as in /tmp). Throws SealError. A missing folder is reported when the seal is opened.
 */
export function checkSealFolder(folder: string): void {
  const mode = modeOf(folder);
  if ((mode & OTHERS_WRITE) === 0 || (mode & STICKY) !== 0) return;
  throw new SealError(
    'permissions',
    `Others may write to ${folder}, and so replace or remove the seal there: chmod go-w ${folder}`,
  );
}

function modeOf(folder: string): number {
  try {
    return statSync(folder, { throwIfNoEntry: false })?.mode ?? 0;
  } catch (error) {
    throw unavailable(folder, error);
  }
}

const missing = (path: string): SealError =>
  new SealError(
    'missing',
    `There is no seal at ${path}, and the data cannot be decrypted without its original seal. ` +
      'Put the file back, or name it with --seal.',
  );

const link = (path: string, cause: unknown): SealError =>
  new SealError(
    'unavailable',
    `The seal ${path} is a symbolic link, which is not followed: pass its target to --seal.`,
    cause,
  );

const unavailable = (path: string, cause: unknown): SealError =>
  new SealError('unavailable', `The seal ${path} cannot be used: ${(cause as Error).message}.`, cause);
