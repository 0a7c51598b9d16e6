/**
 * Defines the database row that holds a copy of the server's local certificate authority (`--tls auto`).
 * operator/tls/stored-authority.ts writes it.
 */

import { hash } from 'node:crypto';
import { spkiOfPem } from '@lockholm/base/crypto/public-key';
import type { Rows } from '../database/rows-contract.ts';
import { settingTable } from '../database/table.ts';

interface AuthorityRow {
  readonly certificate: string;
  readonly salt: string;
  /** The encrypted private key, in base64. */
  readonly sealed: string;
}

export const authorityTable = settingTable.as<AuthorityRow>();
export const AUTHORITY_ROW = 'tls-authority';

/**
 * Returns the SHA-256 of the authority's public key in hexadecimal, which a renewal of its certificate does
 * not change. It is undefined if the server has not run with `--tls auto`.
 */
export async function getAuthorityKeyHash(rows: Pick<Rows, 'get'>): Promise<string | undefined> {
  const stored = await rows.get(authorityTable, AUTHORITY_ROW);
  if (stored === undefined) return undefined;
  return hash('sha256', spkiOfPem(Buffer.from(stored.value.certificate)), 'hex');
}
