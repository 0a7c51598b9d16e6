/**
 * Decides whether an account has encryption by default in a Region.
 *
 * It is on until the account turns it off. The exception is a Region in which the account has unencrypted
 * volumes or snapshots from a release whose default was off: Terraform replaces a volume whose encryption
 * differs from its configuration, so the setting stays off there.
 *
 * Until the setting is stored, it is derived from the Region's volumes and snapshots, so an upgrade converts
 * nothing.
 */

import { type AccountRegion, accountRegionPrefix } from '@lockholm/base/ids';
import { ignoreConflict } from '@lockholm/platform/database/conflict';
import { isDamaged } from '@lockholm/platform/database/damage';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import { scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import {
  defaultsTable,
  type EncryptionDefaults,
  type ImageRecord,
  snapshotTable,
  volumeTable,
} from './rows.ts';

type Reader = Pick<Rows, 'get' | 'scanPastDamage'>;

interface FoundDefaults {
  /** The defaults that are in effect. */
  readonly defaults: EncryptionDefaults;
  readonly row: Stored<EncryptionDefaults> | undefined;
}

/**
 * Whether a row decides the setting. Up to 0.9.0, choosing a default key created a row with `isEnabled:
 * false`, although the account had turned nothing off. No other call creates a row with a key.
 */
const isDecided = ({ value, version }: Stored<EncryptionDefaults>): boolean =>
  value.isEnabled || value.keyArn === undefined || version > 1;

async function hasUnencrypted(rows: Reader, prefix: string): Promise<boolean> {
  // A damaged row is no reason to store new data unencrypted.
  for (const table of [volumeTable.as<ImageRecord>(), snapshotTable.as<ImageRecord>()])
    for await (const row of scanAllPastDamage(rows, table, prefix))
      if (!isDamaged(row) && row.value.dataKey === undefined) return true;
  return false;
}

export async function findDefaults(rows: Reader, scope: AccountRegion): Promise<FoundDefaults> {
  const id = accountRegionPrefix(scope);
  const row = await rows.get(defaultsTable, id);
  if (row && isDecided(row)) return { defaults: row.value, row };
  return { defaults: { ...row?.value, isEnabled: !(await hasUnencrypted(rows, id)) }, row };
}

/**
 * Stores the defaults that are in effect. A deletion calls this first, because removing the last unencrypted
 * volume or snapshot would otherwise change them. A creation calls it to spare later calls the scan.
 */
export async function storeDefaults(
  rows: Reader & Pick<Rows, 'commit'>,
  scope: AccountRegion,
): Promise<void> {
  const { defaults, row } = await findDefaults(rows, scope);
  if (row && isDecided(row)) return;
  await rows.commit(defaultsTable.upsert(accountRegionPrefix(scope), row, defaults)).catch(ignoreConflict);
}
