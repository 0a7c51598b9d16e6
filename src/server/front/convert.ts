/** Connects the conversion of the journal with the tree and the backup. */
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { journalPath, nodePath } from '../../base/files/data-files.ts';
import { TileTree } from '../../base/tlog/tiles.ts';
import { keepSegmentHeaders } from '../backup/write/journal-segments.ts';
import { convertJournal } from '../convert/journal.ts';
import type { Leaves } from '../convert/segments/check-segments.ts';
import { readTile } from '../log/tree/bundle.ts';
import { type BundleStore, bundlesInDatabase, bundlesInFolder } from '../log/tree/bundle-store.ts';
import type { JournalStore } from '../platform/audit/journal/store.ts';
import { headOf, TREE_ROW, treeTable } from '../platform/audit/tree-rows.ts';
import type { PostgresStore } from '../platform/database/postgres/store.ts';
import type { LogAuthenticator, Rows } from '../platform/database/rows-contract.ts';
import type { StartContext } from '../settings/start-context.ts';

interface ConvertingFront extends StartContext {
  readonly journalStore: JournalStore;
  readonly postgres: PostgresStore | undefined;
  readonly rows: Rows;
  readonly authenticator: LogAuthenticator;
  /** Set after a restore, which MUST have been verified. */
  readonly isRestored: boolean;
}

async function openTree(rows: Pick<Rows, 'get'>, store: BundleStore): Promise<Leaves | undefined> {
  const record = (await rows.get(treeTable, TREE_ROW))?.value;
  if (record === undefined || record.isAbandoned) return undefined;
  const { first, prefix } = record;
  const tiles = { get: rows.get.bind(rows), store };
  return {
    first,
    tree: await TileTree.open(headOf(record), first, (...at) => readTile(tiles, prefix, ...at)),
  };
}

/** Moves the segment files of a restore into the journal's store. */
export async function importSegmentFiles(front: ConvertingFront): Promise<void> {
  const { settings, rows, postgres, isRestored } = front;
  const folder = journalPath(settings.data);
  // A node reads only the files of the restore that has filled its database.
  if (postgres !== undefined && !(isRestored && existsSync(folder))) return;
  await convertJournal({
    ...front,
    folder,
    store: front.journalStore,
    keepHeaders: (headers, size) => keepSegmentHeaders(rows, headers, size),
    openTree: () =>
      openTree(rows, postgres ? bundlesInDatabase(postgres.database) : bundlesInFolder(settings.data)),
  });
  if (postgres === undefined) return;
  await rm(nodePath(settings.data), { force: true });
  await rm(folder, { recursive: true });
}
