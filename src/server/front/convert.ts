/** Connects the conversion of the journal with the tree and the backup. */
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { keepSegmentHeaders } from '../../backup/write/journal-segments.ts';
import { convertJournal } from '../../convert/journal.ts';
import { TileTree } from '../../core/tlog/tiles.ts';
import { readTile } from '../../log/tree/bundle.ts';
import { bundlesInFolder } from '../../log/tree/bundle-store.ts';
import { readRecord } from '../../log/tree/stored-tree.ts';
import { headOf } from '../../platform/audit/tree-rows.ts';
import type { LogAuthenticator, Rows } from '../../platform/database/rows-contract.ts';
import { journalPath, nodePath } from '../../platform/files/data-files.ts';
import type { StartContext } from '../../settings/start-context.ts';
import type { StoreAndJournal } from './store-and-journal.ts';

interface ConvertingFront extends StartContext, Pick<StoreAndJournal, 'journalStore' | 'sqlite'> {
  readonly rows: Rows;
  readonly authenticator: LogAuthenticator;
  /** Set after a restore, which MUST have been verified. */
  readonly isRestored: boolean;
}

/** Moves the segment files of an earlier release, or of a restore, into the journal's store. */
export async function importSegmentFiles(front: ConvertingFront): Promise<void> {
  const { settings, rows, sqlite, isRestored } = front;
  const folder = journalPath(settings.data);
  // A node reads only the files of the restore that has filled its database.
  if (sqlite === undefined && !(isRestored && existsSync(folder))) return;
  await convertJournal({
    ...front,
    folder,
    store: front.journalStore,
    database: sqlite,
    keepHeaders: (headers, size) => keepSegmentHeaders(rows, headers, size),
    async openTree() {
      // A restore begins a new log, which continues the tree only if the journal fits it.
      const record = isRestored ? undefined : (await readRecord(rows))?.value;
      if (record === undefined || record.isAbandoned) return undefined;
      const { first, prefix } = record;
      const tiles = { get: rows.get.bind(rows), store: bundlesInFolder(settings.data) };
      return {
        first,
        tree: await TileTree.open(headOf(record), first, (...at) => readTile(tiles, prefix, ...at)),
      };
    },
  });
  if (sqlite !== undefined) return;
  await rm(nodePath(settings.data), { force: true });
  await rm(folder, { recursive: true });
}
