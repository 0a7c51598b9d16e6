/**
 * Verifies the MACs of database rows before they are written to a backup. Otherwise a damaged row would in
 * time replace its last good copy.
 */

import type { Row } from '@lockholm/platform/database/contract';
import type { RowAuthenticator } from '@lockholm/platform/database/rows-contract';
import { domainRow, encodeState, type StoredState } from '@lockholm/seal-rotation/domain-keys/state-row';
import { hasRowMacs } from '@lockholm/seal-rotation/row-macs';
import type { CopiedRow } from '../repository/recovery-point.ts';

/** Larger MACs are not sent to the engine. They would fail the whole message, which other rows share. */
const MAX_MAC_BYTES = 64;

/**
 * Replaces an invalid version. No real row reaches this version. If a row did, a restore could not recognize
 * the row's good copy.
 */
const UNUSED_VERSION = 2 ** 52;

/** Returns, for each row, whether its MAC is valid. */
export async function hasValidMacs(
  rows: readonly Row[],
  authenticator: RowAuthenticator,
): Promise<readonly boolean[]> {
  const asked = rows.filter(({ mac }) => mac.length <= MAX_MAC_BYTES);
  const answers = asked.length === 0 ? [] : await authenticator.verify(asked);
  const valid = new Set(asked.filter((_, i) => answers[i] !== false));
  return rows.map((row) => valid.has(row));
}

/**
 * Whether a row stands for a deletion, which has version 0 and no content. A row with version 0 and content
 * is damaged.
 */
const isDeletion = ({ version, content }: Row): boolean => version === 0 && content.length === 0;

const isDomainState = ({ table, id }: Row): boolean => table === domainRow.table && id === domainRow.id;

const hasMac = (row: Row): boolean => !isDeletion(row) && hasRowMacs(row.table);

/**
 * Whether the row of the domain state (the encrypted list of the server's top-level keys), which has no MAC,
 * differs from the state in use. The state can change at any time, so only a row of the same version is
 * compared.
 */
const differsFrom = (inForce: StoredState, { version, content }: Row): boolean =>
  version === inForce.version && Buffer.compare(content, encodeState(inForce, version).content) !== 0;

/**
 * Returns the rows, with the damaged ones marked. A damaged row with an invalid version gets one that every
 * database accepts.
 */
export async function markDamaged(
  rows: readonly Row[],
  {
    authenticator,
    domain,
  }: { readonly authenticator: RowAuthenticator; readonly domain: { readonly inForce: StoredState } },
): Promise<readonly CopiedRow[]> {
  const signed = rows.filter(hasMac);
  const answers = await hasValidMacs(signed, authenticator);
  const damaged = new Set(signed.filter((_, i) => !answers[i]));
  return rows.map((row) => {
    if (!damaged.has(row) && !(isDomainState(row) && differsFrom(domain.inForce, row))) return row;
    const version = Number.isSafeInteger(row.version) && row.version > 0 ? row.version : UNUSED_VERSION;
    return { ...row, version, isDamaged: true };
  });
}
