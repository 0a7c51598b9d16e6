/**
 * Tracks the commits that are not in the repository yet, and holds back the responses that depend on them.
 * Otherwise a client could encrypt data under a new key, and lose both when the server's disk fails.
 */

import { existsSync, readFileSync } from 'node:fs';
import { ServiceError } from '../../../base/errors.ts';
import { unsavedKeysPath } from '../../../base/files/data-files.ts';
import { replaceFileDurably } from '../../../base/files/durable-file.ts';
import { coalesceRuns } from '../../../base/scheduling/coalesce-runs.ts';
import type { PipelineCall } from '../../platform/api/call.ts';
import type { CommitResult, RowRef, Store, StoreChange } from '../../platform/database/contract.ts';
import { decodeRow } from '../../platform/database/row-content.ts';
import type { RowsChange } from '../../platform/database/rows-contract.ts';
import type { Tables } from '../../platform/database/table.ts';
import { withCommit } from '../../platform/database/with-commit.ts';
import { credentialTable, keyTable, materialTable } from '../../services/kms/index.ts';
import type { Point } from '../repository/point.ts';
import type { ContinuousBackup } from './continuous.ts';

interface UnsavedKey {
  /** The value of `#commits` after the commit. */
  readonly commit: number;
  readonly isInHsm: boolean;
}

export const notBackedUp = (): ServiceError =>
  new ServiceError(
    'KMSInternalException',
    'New key material is refused while it cannot be backed up. Existing keys still work. The operator can find the reason with: lockholm status',
    'server',
  );

function writesSync({ put = [], delete: deleted = [] }: StoreChange | RowsChange, tables: Tables): boolean {
  const isSync = ({ table }: RowRef): boolean => tables.tableNamed(table).backup === 'sync';
  return put.some(isSync) || deleted.some(isSync);
}

export const isKeyRow = ({ table }: RowRef): boolean =>
  table === keyTable.name || table === materialTable.name;

function rowIdOfKey(arn: string): string {
  const [, , , region, account, resource = ''] = arn.split(':');
  return `${account}/${region}/${resource.slice('key/'.length)}`;
}

/**
 * Whether a call may have changed a `sync` table. A write that committed nothing counts too, because its
 * response may confirm another call's change.
 */
export const mayHaveChanged = ({ change, bound }: PipelineCall, tables: Tables): boolean =>
  change === undefined ? !bound.operation.readOnly : writesSync(change, tables);

/** Returns the ids of the keys and the key material that a call's response depends on. */
export const keyRowsOf = ({ record, change, operation }: PipelineCall): readonly string[] => [
  ...record.uses.flatMap(({ keyArn, materialId }) => [
    rowIdOfKey(keyArn),
    `${rowIdOfKey(keyArn)}/${materialId}`,
  ]),
  // With a public key, a client can encrypt data without calling the server again.
  ...(operation === 'GetPublicKey' ? record.resources.map(rowIdOfKey) : []),
  ...(change?.put ?? []).filter((row) => isKeyRow(row) && row.read === undefined).map(({ id }) => id),
];

export class CommitTracker {
  /** All commits of the server MUST go through this store. */
  readonly store: Store;
  /** Undefined if the server has no repository. */
  backup: Pick<ContinuousBackup, 'save' | 'probe' | 'wake'> | undefined;
  /** See `BackupSource.passwordChanges`. */
  passwordChanges = 0;
  readonly #tables: Tables;
  readonly #refusesInOutage: () => boolean;
  /**
   * The number of commits to `sync` tables. It starts at 1, because the last run may have left some unsaved.
   */
  #commits = 1;
  #saved = 0;
  /** New keys and key material, by row id. */
  readonly #unsaved = new Map<string, UnsavedKey>();
  /** Writes `#unsaved` to a file, so that the material stays unusable after a restart during an outage. */
  readonly #storeUnsaved: () => Promise<void>;

  constructor(store: Store, tables: Tables, data: string, refusesInOutage: () => boolean) {
    this.store = withCommit(store, (change) =>
      writesSync(change, tables) ? this.#commit(store, change) : store.commit(change),
    );
    this.#tables = tables;
    this.#refusesInOutage = refusesInOutage;
    const path = unsavedKeysPath(data);
    const stored: [string, boolean][] = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : [];
    for (const [id, isInHsm] of stored) this.#unsaved.set(id, { commit: this.#commits, isInHsm });
    this.#storeUnsaved = coalesceRuns(() =>
      replaceFileDurably(
        path,
        JSON.stringify([...this.#unsaved].map(([id, { isInHsm }]) => [id, isInHsm])),
        0o600,
      ),
    );
  }

  /** Whether a new key is waiting for an image of its HSM cluster. */
  get hasUnsavedHsmKeys(): boolean {
    return this.#unsaved.values().some(({ isInHsm }) => isInHsm);
  }

  /** See `BackupView.withheldMaterial`. */
  readonly withheldMaterial = (): ReadonlyMap<string, unknown> | undefined =>
    this.#unsaved.size > 0 && this.backup !== undefined && this.#refusesInOutage()
      ? this.#unsaved
      : undefined;

  /** See `ContinuousParts.beforeCut`. */
  readonly beforeCut = (): ((point: Pick<Point, 'staleClusters'>) => Promise<void>) => {
    const commits = this.#commits;
    return async ({ staleClusters }) => {
      const before = this.#unsaved.size;
      this.#saved = commits;
      for (const [id, { commit, isInHsm }] of this.#unsaved) {
        const isStale = isInHsm && staleClusters.some(({ account }) => id.startsWith(account));
        if (commit <= commits && !isStale) this.#unsaved.delete(id);
      }
      // Ignore a failure: an outdated file only lists too many keys, and a full data disk must not stop the
      // backup.
      if (before !== this.#unsaved.size) await this.#storeUnsaved().catch(() => undefined);
    };
  };

  /**
   * Waits until what a call changed, and the key material that it used, are in the repository. In an outage
   * it rejects only for new key material.
   */
  readonly beforeAnswer = (call: PipelineCall): Promise<void> | undefined => {
    if (this.backup === undefined || (this.#saved === this.#commits && this.#unsaved.size === 0))
      return undefined;
    if (!mayHaveChanged(call, this.#tables) && !this.#needsUnsaved(call)) return undefined;
    return this.backup.save().then(() => {
      if (this.#needsUnsaved(call) && this.#refusesInOutage()) throw notBackedUp();
    });
  };

  #needsUnsaved(call: PipelineCall): boolean {
    return this.#unsaved.size > 0 && keyRowsOf(call).some((id) => this.#unsaved.has(id));
  }

  async #commit(store: Store, change: StoreChange): Promise<CommitResult> {
    const { backup } = this;
    const { put = [] } = change;
    const created = backup === undefined ? [] : put.filter((row) => isKeyRow(row) && row.version === 1);
    if (created.length > 0 && this.#refusesInOutage() && !(await backup?.probe())) throw notBackedUp();
    const mark = (commit: number): void => {
      for (const row of created)
        this.#unsaved.set(row.id, { commit, isInHsm: 'inStore' in decodeRow<object>(row).value });
    };
    // Mark the keys first, because other calls can read their rows before the commit returns.
    mark(Number.POSITIVE_INFINITY);
    try {
      if (created.length > 0) await this.#storeUnsaved();
      return await store.commit(change);
    } finally {
      if ([...put, ...(change.delete ?? [])].some(({ table }) => table === credentialTable.name))
        this.passwordChanges += 1;
      mark(++this.#commits);
      backup?.wake();
    }
  }
}
