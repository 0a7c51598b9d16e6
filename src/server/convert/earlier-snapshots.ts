/**
 * Converts what commit 3af76ff0 derived from the journal into snapshots: docs/internals/formats/snapshots.md, "Earlier rows".
 *
 * The earlier rows cannot simply be derived again, because retention may have removed their entries. They are deleted
 * only when their snapshot is complete, so a start that is killed continues the work, and so does another node.
 */
import { hash } from 'node:crypto';
import { rowSnapshots } from '../platform/audit/fresh-rows/snapshot.ts';
import { retryConflicts } from '../platform/database/conflict.ts';
import type { Store, TableName } from '../platform/database/contract.ts';
import { decodeRow } from '../platform/database/row-content.ts';
import { settingTable, untypedTable } from '../platform/database/table.ts';
import { convertViews, DECLARATIONS_PREFIX, type SnapshotConversion, VIEWS_TABLE } from './earlier-views.ts';

const STATES_TABLE = 'row-states';
const DELETED_AT_ONCE = 100;

/** They are empty after the conversion, but backups still meet the deletions of their rows. */
export const earlierTables = [VIEWS_TABLE, STATES_TABLE].map((name) => ({
  ...untypedTable(name),
  backup: 'async' as const,
}));

/** Does nothing but a few short scans if no earlier rows are left. Rejects with StoreError or JournalError. */
export async function convertSnapshots(parts: SnapshotConversion): Promise<void> {
  const { store } = parts;
  const has = async (table: TableName) => (await store.scan(table, '', { limit: 1 })).length > 0;
  if (await has(STATES_TABLE)) await retryConflicts(() => convertStates(parts));
  if (await has(VIEWS_TABLE)) await retryConflicts(() => convertViews(parts));
  for (const { name } of earlierTables) await deleteRows(store, name, '');
  // The entry of the last domain state was kept from retention, so its saved scan is not needed.
  for (const prefix of [DECLARATIONS_PREFIX, 'domain-recorded/'])
    await deleteRows(store, settingTable.name, prefix);
}

/** A snapshot that is forged or lacks a page is dropped. The states are then read from the journal, as before. */
async function convertStates(parts: SnapshotConversion): Promise<void> {
  const { store, authenticator } = parts;
  const snapshots = rowSnapshots(store, authenticator);
  const base = await snapshots.load();
  const row = await store.get(STATES_TABLE, 'root');
  if (base.generation > 0 || row === undefined || !(await authenticator.verify([row]))[0]) return;
  const { index, sequence, pages } = decodeRow<{ index: number; sequence: number; pages: string[] }>(
    row,
  ).value;
  const changes: [key: string, state: string][] = [];
  for (const id of pages) {
    const page = await store.get(STATES_TABLE, id);
    if (page === undefined || id !== `page/${hash('sha256', page.content, 'base64url')}`) return;
    const items = decodeRow<readonly string[]>(page).value;
    for (let at = 0; at < items.length; at += 2) changes.push([String(items[at]), String(items[at + 1])]);
  }
  await snapshots.save(base, { index, sequence }, { changes, apply: (_, state) => state });
}

async function deleteRows(store: Store, table: TableName, prefix: string): Promise<void> {
  const deletePage = async () => {
    const rows = await store.scan(table, prefix, { limit: DELETED_AT_ONCE });
    if (rows.length > 0)
      await store.commit({ delete: rows.map(({ id, version }) => ({ table, id, version })) });
    return rows.length;
  };
  while ((await retryConflicts(deletePage)) === DELETED_AT_ONCE);
}
