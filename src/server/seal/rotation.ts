/**
 * The front's part of `seal rotate`. It runs at startup, while nothing is served, and every step can be
 * repeated after a crash: docs/internals/decisions/seal-slots.md.
 */

import { assertDefined } from '../../base/ids.ts';
import type { Log } from '../../base/log.ts';
import type { BlockJournal } from '../platform/audit/journal/journal.ts';
import type { Row, Store } from '../platform/database/contract.ts';
import type { RowAuthenticator, Rows } from '../platform/database/rows-contract.ts';
import { scanAll, scanPages } from '../platform/database/scan-all.ts';
import type { Tables } from '../platform/database/table.ts';
import { clusterTable, hsmBackupTable } from '../services/cloudhsm/index.ts';
import type { Domain } from './domain-keys/domain.ts';

export interface SealRotationParts {
  readonly domain: Domain;
  readonly store: Store;
  readonly tables: Tables;
  readonly authenticator: RowAuthenticator;
  readonly log: Log;
  /** Ends all other writes. */
  readonly finishAudit: () => Promise<void>;
  readonly journal: Pick<BlockJournal, 'replaceMacs' | 'catchUp'>;
}

const PAGE = 500;
const MAC_SIZE = 33;
const LOG_EVERY = 100_000;

/**
 * Moves the domain state and all rows to new keys. The tokens follow in the background, as after any
 * rotation.
 */
export async function replaceKeys(generation: number, parts: SealRotationParts): Promise<void> {
  const { domain, journal, log, finishAudit } = parts;
  if (domain.inForce.sealGeneration !== generation) await domain.beginSealRotation(generation);
  if (domain.inForce.hasFormerRowKey)
    await journal.replaceMacs((blocks) => log.info('the seal is being rotated', { blocks }));
  await finishAudit();
  if (!domain.inForce.hasFormerRowKey) return;
  await replaceMacs(parts);
  // Batches under the former key must be numbered while it is still known.
  await journal.catchUp();
  await domain.retireRowKey();
}

async function replaceMacs(parts: SealRotationParts): Promise<void> {
  const page: Row[] = [];
  let rows = 0;
  for (const { name } of parts.tables.allTables)
    for await (const row of scanPages((options) => parts.store.scan(name, '', options))) {
      if (row.mac.length === MAC_SIZE && page.push(row) === PAGE) await replacePage(page.splice(0), parts);
      if (++rows % LOG_EVERY === 0) parts.log.info('the seal is being rotated', { rows });
    }
  await replacePage(page, parts);
}

/** A row that is not authentic keeps its MAC, so that a rotation never accepts a forgery. */
async function replacePage(
  page: readonly Row[],
  { store, authenticator, log }: SealRotationParts,
): Promise<void> {
  const [valid, macs] = await Promise.all([authenticator.verify(page), authenticator.authenticate(page)]);
  const newMacs = page.flatMap(({ table, id, mac: replaces }, i) => {
    if (valid[i]) return [{ table, id, replaces, mac: assertDefined(macs[i], 'MAC') }];
    log.warn('a row is not authentic, and stays refused', { table, id });
    return [];
  });
  if (newMacs.length > 0) await store.commit({ newMacs });
}

/** Returns the families of all clusters and HSM backups. Their host secrets must outlast the root key. */
export async function hsmFamilies(rows: Rows): Promise<readonly string[]> {
  const families = new Set<string>();
  for await (const { value } of scanAll(rows, clusterTable, '')) families.add(value.family);
  for await (const { value } of scanAll(rows, hsmBackupTable, '')) families.add(value.family);
  return [...families];
}
