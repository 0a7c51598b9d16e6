/** The row with a copy of the local certificate authority. operator/tls/stored-authority.ts writes it. */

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

/** Returns the certificate in PEM, or undefined if the server has never run with `--tls auto`. */
export const getAuthorityCertificate = async (rows: Rows): Promise<string | undefined> =>
  (await rows.get(authorityTable, AUTHORITY_ROW))?.value.certificate;
