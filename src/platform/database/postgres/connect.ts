/** Resolves the address and the password with which commands and nodes connect to PostgreSQL. */
import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { messageOf } from '@lockholm/base/errors';
import { StoreError } from '../contract.ts';
import { type PostgresAddress, parsePostgresUrl } from './address.ts';

/**
 * Parses `url`, reads the password from `passwordFile` if there is one, and calls `open` with the address.
 * Rejects with StoreError. `open` SHOULD import the driver lazily, so that a server on SQLite does not load
 * it.
 */
export async function connectToStore<T>(
  url: string,
  passwordFile: string | null,
  open: (address: PostgresAddress) => Promise<T>,
): Promise<T> {
  const address = parsePostgresUrl(url);
  const password =
    passwordFile === null ? address.password : () => readFileSync(passwordFile, 'utf8').replace(/\r?\n$/, '');
  try {
    password();
    return await open({ ...address, password });
  } catch (error) {
    // Such a file is not refused in advance, because the database may not ask for the password.
    const isUnavailable = error instanceof StoreError && error.code === 'unavailable';
    if (isUnavailable && passwordFile !== null && !isUtf8Text(readFileSync(passwordFile)))
      error.message += `. ${passwordFile} is not UTF-8: save it as UTF-8 without a byte order mark`;
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    throw new StoreError('unavailable', `a file for the database cannot be read: ${messageOf(error)}`);
  }
}

/** UTF-16 without a byte order mark can be valid UTF-8, but it has zero bytes. */
const isUtf8Text = (bytes: Buffer): boolean => isUtf8(bytes) && !bytes.includes(0);
