/**
 * Implements `Backlog` for a high-availability cluster. The backlog tracks the commits and new keys that are
 * not backed up yet. Here the new keys are listed in database rows, so that every node sees them.
 */

import { randomUUID } from '@lockholm/base/crypto/random';
import { assertDefined } from '@lockholm/base/ids';
import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';
import type { CommitResult, Row, Store, StoreChange } from '@lockholm/platform/database/contract';
import { encodeContent } from '@lockholm/platform/database/row-content';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { withCommit } from '@lockholm/platform/database/with-commit';
import { type Backlog, type BackupWriterParts, isKeyRow } from '../write/backlog.ts';
import type { Backup } from '../write/backup.ts';
import { unsavedKeyTable } from './records.ts';
import { SharedBackup } from './shared-backup.ts';

/**
 * Stores the list of new keys in the same commit as the keys, and reloads it when another node changes it.
 */
export class SharedBacklog implements Backlog {
  readonly store: Store;
  keys: ReadonlySet<string> = new Set();
  /** Always false, because another node may have committed at any time. */
  readonly isEmpty = false;
  /** Undefined if the node has no repository. */
  #parts: BackupWriterParts | undefined;
  /** The ids of the rows that list `keys`. All of them have been committed. */
  #lists: readonly string[] = [];

  constructor(store: Store) {
    // Reloads the list when a read returns key material, because another node may have just created that key.
    const loadIfKey = async (found: readonly (Row | undefined)[]): Promise<void> => {
      if (found.some((row) => row !== undefined && isKeyRow(row))) await this.#load();
    };
    this.store = {
      ...withCommit(store, (change) => store.commit(change)),
      async get(table, id) {
        const row = await store.get(table, id);
        await loadIfKey([row]);
        return row;
      },
      async getTogether(refs) {
        const found = await store.getTogether(refs);
        await loadIfKey(found);
        return found;
      },
    };
  }

  async commit(change: StoreChange, newKeys: readonly string[]): Promise<CommitResult> {
    if (newKeys.length === 0) return this.store.commit(change);
    const { authenticator } = assertDefined(this.#parts, 'backup').source;
    const content = encodeContent({ ids: newKeys });
    const row = { table: unsavedKeyTable.name, id: randomUUID(), version: 1, content };
    const mac = assertDefined((await authenticator.authenticate([row]))[0], 'MAC');
    const result = await this.store.commit({ ...change, put: [...(change.put ?? []), { ...row, mac }] });
    // Load the list now, because other calls can use the new rows as soon as they are cached.
    await this.#load();
    return result;
  }

  async catchUp(): Promise<void> {
    await this.#parts?.rows.refresh();
  }

  async createBackup(parts: BackupWriterParts): Promise<Backup> {
    this.#parts = parts;
    parts.rows.watch(unsavedKeyTable, this.#load);
    await this.#load();
    return new SharedBackup({ ...parts, unsavedKeyRows: () => this.#lists });
  }

  readonly #load = coalesceRuns(async () => {
    if (this.#parts === undefined) return;
    const lists = await Array.fromAsync(scanAll(this.#parts.rows, unsavedKeyTable, ''));
    this.#lists = lists.map(({ id }) => id);
    this.keys = new Set(lists.flatMap(({ value }) => value.ids));
  });
}
