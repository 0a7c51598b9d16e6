/** Resolves the address and the password with which commands and nodes connect to PostgreSQL. */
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
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    throw new StoreError('unavailable', `a file for the database cannot be read: ${messageOf(error)}`);
  }
}
