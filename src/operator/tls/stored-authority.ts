/**
 * Keeps a copy of the local certificate authority in a database row, so that clients still trust a restored
 * server.
 */

import { mkdir, readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { FIXED_NONCE, gcmEncrypt, gcmOpen } from '@lockholm/base/crypto/gcm';
import { randomUUID } from '@lockholm/base/crypto/random';
import { replaceFileDurably } from '@lockholm/base/files/durable-file';
import { assertDefined } from '@lockholm/base/ids';
import { AUTHORITY_ROW, authorityTable } from '@lockholm/platform/auth/stored-authority-row';
import { getTheft } from '@lockholm/platform/auth/theft';
import type { RowAuthenticator, Rows } from '@lockholm/platform/database/rows-contract';
import { authorityKeyPath, authorityPath } from './authority-files.ts';

/**
 * Derives the key that encrypts the CA's private key, by asking an engine for the MAC of an imaginary
 * database row. That MAC is a pseudorandom function that needs the seal. No table has this name, so this MAC
 * is never stored.
 */
async function wrappingKey(salt: string, authenticator: RowAuthenticator): Promise<Uint8Array> {
  const [mac] = await authenticator.authenticate([
    { table: 'tls-wrapping-key', id: salt, version: 1, content: Buffer.alloc(0) },
  ]);
  return assertDefined(mac, 'MAC').subarray(1);
}

/**
 * Stores the data folder's authority, unless the row has it. Each wrapping key is used once, so the nonce is
 * fixed. While a stolen seal is in use, nothing is stored, because that seal would open the new key in every
 * backup of that time. The CA is then stored at the first start after the seal is rotated. Returns whether
 * the row has the authority.
 */
export async function storeAuthority(
  data: string,
  rows: Rows,
  authenticator: RowAuthenticator,
): Promise<boolean> {
  const certificate = await readFile(authorityPath(data), 'utf8');
  const stored = await rows.get(authorityTable, AUTHORITY_ROW);
  if (stored?.value.certificate === certificate) return true;
  const theft = await getTheft(rows);
  if (theft !== undefined && theft.rotated === undefined) return false;
  const salt = randomUUID();
  const key = await wrappingKey(salt, authenticator);
  const { ciphertext, tag } = gcmEncrypt(
    key,
    FIXED_NONCE,
    Buffer.from(certificate),
    await readFile(authorityKeyPath(data)),
  );
  await rows.commit(
    authorityTable.upsert(AUTHORITY_ROW, stored, {
      certificate,
      salt,
      sealed: Buffer.concat([ciphertext, tag]).toString('base64'),
    }),
  );
  return true;
}

/**
 * Deletes the row, because the CA is being replaced, or a rotation of the seal changes its wrapping key. The
 * next start stores the data folder's CA.
 */
export async function dropStoredAuthority(rows: Rows): Promise<void> {
  const stored = await rows.get(authorityTable, AUTHORITY_ROW);
  if (stored !== undefined) await rows.commit(authorityTable.delete(stored));
}

/** Writes the files of the stored authority, if there is one. */
export async function restoreAuthority(
  data: string,
  rows: Rows,
  authenticator: RowAuthenticator,
): Promise<void> {
  const stored = await rows.get(authorityTable, AUTHORITY_ROW);
  if (stored === undefined) return;
  const { certificate, salt, sealed } = stored.value;
  const key = gcmOpen(
    await wrappingKey(salt, authenticator),
    FIXED_NONCE,
    Buffer.from(certificate),
    Buffer.from(sealed, 'base64'),
  );
  await mkdir(dirname(authorityPath(data)), { recursive: true, mode: 0o700 });
  await replaceFileDurably(authorityKeyPath(data), assertDefined(key, 'key of the authority'), 0o600);
  await replaceFileDurably(authorityPath(data), certificate, 0o644);
}
