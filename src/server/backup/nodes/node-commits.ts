/**
 * Like ../write/commit-tracker.ts, but for one of several nodes. The list of key material that is not backed
 * up yet is stored in rows, so that every node sees it.
 */

import { randomUUID } from 'node:crypto';
import { assertDefined } from '../../../base/ids.ts';
import { coalesceRuns } from '../../../base/scheduling/coalesce-runs.ts';
import type { PipelineCall } from '../../platform/api/call.ts';
import type { CommitResult, Row, Store, StoreChange } from '../../platform/database/contract.ts';
import { encodeContent } from '../../platform/database/row-content.ts';
import type { FrontRows, RowAuthenticator, Stored } from '../../platform/database/rows-contract.ts';
import { scanAll } from '../../platform/database/scan-all.ts';
import type { Tables } from '../../platform/database/table.ts';
import { withCommit } from '../../platform/database/with-commit.ts';
import { isKeyRow, keyRowsOf, mayHaveChanged, notBackedUp } from '../write/commit-tracker.ts';
import { unsavedKeyTable } from './records.ts';

export interface TrackedBackup {
  readonly rows: FrontRows;
  readonly authenticator: RowAuthenticator;
  /** See `Backup.save`. */
  save(): Promise<boolean>;
  /** Returns whether the repository accepts writes. */
  probe(): Promise<boolean>;
}

export class NodeCommits {
  /** All reads and commits of the node MUST go through this store. */
  readonly store: Store;
  readonly #tables: Tables;
  readonly #refusesInOutage: () => boolean;
  #backup: TrackedBackup | undefined;
  #rows: readonly Stored<{ readonly ids: readonly string[] }>[] = [];
  #unsaved: ReadonlySet<string> = new Set();

  constructor(store: Store, tables: Tables, refusesInOutage: () => boolean) {
    this.#tables = tables;
    this.#refusesInOutage = refusesInOutage;
    // Another node may have created a key since this one read the change feed.
    const loadIfNew = async (found: readonly (Row | undefined)[]): Promise<void> => {
      if (found.some((row) => row !== undefined && isKeyRow(row))) await this.#load();
    };
    this.store = {
      ...withCommit(store, (change) => this.#commit(store, change)),
      async get(table, id) {
        const row = await store.get(table, id);
        await loadIfNew([row]);
        return row;
      },
      async getTogether(refs) {
        const found = await store.getTogether(refs);
        await loadIfNew(found);
        return found;
      },
    };
  }

  /** Makes calls wait for this backup. It MUST resolve before the first call. */
  async track(backup: TrackedBackup): Promise<void> {
    this.#backup = backup;
    backup.rows.watch(unsavedKeyTable, this.#load);
    await this.#load();
  }

  /** The rows that name unsaved key material. All of them have been committed. */
  get unsavedRows(): readonly Stored<{ readonly ids: readonly string[] }>[] {
    return this.#rows;
  }

  /** See `BackupView.withheldMaterial`. */
  readonly withheldMaterial = (): ReadonlySet<string> | undefined =>
    this.#unsaved.size > 0 && this.#refusesInOutage() ? this.#unsaved : undefined;

  /**
   * See `CommitTracker.beforeAnswer`.
   *
   * After any commit, a node also reads the change feed before it answers. A hand-over does not wait for a
   * frozen node. When that node wakes up, the feed keeps it from acknowledging an upload that the last point
   * lacks.
   */
  readonly beforeAnswer = (call: PipelineCall): Promise<void> | undefined => {
    if (this.#backup === undefined) return undefined;
    if (!mayHaveChanged(call, this.#tables) && !this.#needsUnsaved(call))
      return call.change && this.#backup.rows.refresh().then(() => undefined);
    return this.#backup.save().then((isSaved) => {
      if (!isSaved && this.#needsUnsaved(call)) throw notBackedUp();
    });
  };

  #needsUnsaved(call: PipelineCall): boolean {
    const withheld = this.withheldMaterial();
    return withheld !== undefined && keyRowsOf(call).some((id) => withheld.has(id));
  }

  readonly #load = coalesceRuns(async () => {
    if (this.#backup === undefined) return;
    this.#rows = await Array.fromAsync(scanAll(this.#backup.rows, unsavedKeyTable, ''));
    this.#unsaved = new Set(this.#rows.flatMap(({ value }) => value.ids));
  });

  async #commit(store: Store, change: StoreChange): Promise<CommitResult> {
    const [backup, { put = [] }] = [this.#backup, change];
    const ids = put.filter((row) => isKeyRow(row) && row.version === 1).map(({ id }) => id);
    if (backup === undefined || ids.length === 0 || !this.#refusesInOutage()) return store.commit(change);
    if (!(await backup.probe())) throw notBackedUp();
    const row = {
      table: unsavedKeyTable.name,
      id: randomUUID(),
      version: 1,
      content: encodeContent({ ids }),
    };
    const mac = assertDefined((await backup.authenticator.authenticate([row]))[0], 'MAC');
    const result = await store.commit({ ...change, put: [...put, { ...row, mac }] });
    // Load the list now, because other calls can use the new rows as soon as they are cached.
    await this.#load();
    return result;
  }
}
