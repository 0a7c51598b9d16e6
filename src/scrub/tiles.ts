/**
 * Checks and repairs the stored hashes of the audit log's Merkle tree. The hashes are grouped into tiles, and
 * full tiles into bundles. A damaged bundle is recomputed from the audit log if possible, and is otherwise
 * copied from the backup. This is part of the scrub, the background task that finds and repairs damage.
 */

import { BUNDLE_BYTES, BUNDLE_LEAVES } from '@lockholm/audit-tree/tree/bundle';
import { readRecord } from '@lockholm/audit-tree/tree/stored-tree';
import { firstBundle, type Tiles } from '@lockholm/audit-tree/tree/tiles';
import type { BackupCopies } from '@lockholm/backup/readers';
import {
  type Bundle,
  bundleId,
  bundleTable,
  TREE_ROW,
  type TreeRecord,
  treeTable,
} from '@lockholm/platform/audit/tree-rows';
import { RowError, type Rows } from '@lockholm/platform/database/rows-contract';
import type { Check, Damage, Step } from './contract.ts';

export interface TileParts {
  readonly rows: Rows;
  readonly tiles: Pick<Tiles, 'inspect' | 'rebuildIfDamaged' | 'putBack'>;
  readonly copies: Pick<BackupCopies, 'readFile'> | undefined;
  readonly everyMs: () => number;
}

export const nameOfBundle = (number: number): string =>
  `the hashes of entries ${number * BUNDLE_LEAVES} to ${(number + 1) * BUNDLE_LEAVES - 1} of the audit log`;

const hasBundle = (record: TreeRecord, number: number): boolean =>
  firstBundle(record) <= number && number < (record.bundled ?? 0);

export const tilesCheck = ({ rows, tiles, everyMs }: TileParts): Check => ({
  name: 'tiles of the audit log',
  everyMs,
  async *walk(cursor = '0') {
    const record = (yield* readRepaired(treeTable.name, TREE_ROW, () => readRecord(rows)))?.value;
    if (record === undefined) return;
    for (let bundle = Math.max(Number(cursor), firstBundle(record)); hasBundle(record, bundle); bundle++) {
      const id = bundleId(record.prefix, bundle);
      const found = yield* readRepaired(bundleTable.name, id, () => tiles.inspect(record, bundle));
      const step = { cursor: String(bundle + 1), items: 1, bytes: BUNDLE_BYTES };
      yield found?.isIntact === false ? { ...step, suspects: [{ kind: 'tiles', bundle }] } : step;
    }
  },
});

/**
 * Calls `read`. If a row that it needs is damaged, this yields the row for repair and then retries once.
 * Returns undefined if the row stays damaged, in which case the row has its own finding.
 */
async function* readRepaired<T>(
  table: string,
  id: string,
  read: () => Promise<T>,
): AsyncGenerator<Step, T | undefined> {
  const attempt = () =>
    read().then(
      (value) => ({ value }),
      (error: unknown) => (error instanceof RowError ? undefined : Promise.reject(error)),
    );
  const first = await attempt();
  if (first !== undefined) return first.value;
  yield { suspects: [{ kind: 'row', table, id }] };
  return (await attempt())?.value;
}

/**
 * Examines a bundle, and recomputes it if it is damaged. Returns damage only if the backup's copy is needed.
 */
export async function examineTiles(parts: TileParts, number: number): Promise<Damage | undefined> {
  const { rows, tiles } = parts;
  const record = (await readRecord(rows))?.value;
  if (record === undefined || !hasBundle(record, number)) return undefined;
  const { bundle, isIntact } = await tiles.inspect(record, number);
  // `Tiles` reports a rebuild itself, because ordinary reads also trigger rebuilds.
  if (isIntact || (await tiles.rebuildIfDamaged(record, number))) return undefined;
  return {
    name: nameOfBundle(number),
    repair: async () => bundle !== undefined && takeFromBackup(parts, bundle),
  };
}

async function takeFromBackup({ tiles, copies }: TileParts, bundle: Bundle): Promise<boolean> {
  const [ref] = bundleTable.files === 'none' ? [] : bundleTable.files.of(bundle);
  const bytes = Buffer.alloc(BUNDLE_BYTES);
  const isRead =
    ref && (await copies?.readFile(ref, (chunk, at) => at < bytes.length && chunk.copy(bytes, at)));
  return isRead === true && tiles.putBack(bundle, bytes);
}
