/**
 * The record of an unfinished renewal, which replaces the server's stored secrets after a rotation of the
 * seal. Only seal-rotation/renewal.ts writes it.
 */

import type { Rows } from './rows-contract.ts';
import { type Renewal, settingTable } from './table.ts';

export interface PendingRenewal extends Renewal {
  /** When the rotation began, in milliseconds since the epoch. */
  readonly time: number;
  /** The database tables whose rows are all renewed. */
  readonly done: readonly string[];
  /** Why the renewal is not complete. */
  readonly obstacle: string;
}

interface RenewalRow {
  /** Set from the report of a theft until the rotation that follows it. */
  readonly isStolen?: true;
  readonly pending?: PendingRenewal;
}

export const renewalTable = settingTable.as<RenewalRow>();
export const RENEWAL_ROW = 'seal-renewal';

export const findPendingRenewal = async (rows: Rows): Promise<PendingRenewal | undefined> =>
  (await rows.get(renewalTable, RENEWAL_ROW))?.value.pending;
