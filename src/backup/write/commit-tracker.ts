/**
 * Delays a response until the commits that it depends on are in the backup repository. Otherwise a client
 * could encrypt data under a new key, and lose both when the server's disk fails. The rules are the same for
 * a single server and for a node: what differs is in the `Backlog`, which lists what is not backed up yet. A
 * `sync` table is one whose commits wait for the backup, such as those of keys and permissions.
 *
 * The tracker acts at two moments of a call:
 *
 * 1. At a commit to a `sync` table, it adds the commit and its new keys to the backlog, and wakes the writer.
 * 2. Before the response, it waits for a recovery point if the call may have changed a `sync` table, or has
 *    used a key that is in the backlog.
 *
 * If the repository is down, new key material is refused, unless the setting backup-outage allows it. Other
 * changes are acknowledged and logged, so that an outage of the backup cannot prevent a revocation.
 */

import { ServiceError } from '@lockholm/base/errors';
import type { Log } from '@lockholm/base/log';
import { credentialTable } from '@lockholm/kms';
import type { PipelineCall } from '@lockholm/platform/api/call';
import type { CommitResult, RowRef, Store, StoreChange } from '@lockholm/platform/database/contract';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import type { Tables } from '@lockholm/platform/database/table';
import { withCommit } from '@lockholm/platform/database/with-commit';
import { type Backlog, type BackupWriterParts, isKeyRow } from './backlog.ts';
import type { Backup, BackupState } from './backup.ts';

const notBackedUp = (): ServiceError =>
  new ServiceError(
    'KMSInternalException',
    'New key material is refused while it cannot be backed up. Existing keys still work. The operator can find the reason with: lockholm status',
    'server',
  );

function writesSyncTable(
  { put = [], delete: deleted = [] }: StoreChange | RowsChange,
  tables: Tables,
): boolean {
  const isSync = ({ table }: RowRef): boolean => tables.tableNamed(table).backup === 'sync';
  return put.some(isSync) || deleted.some(isSync);
}

function changesKeyStorePassword({ put = [], delete: deleted = [] }: StoreChange): boolean {
  const isPassword = ({ table }: RowRef): boolean => table === credentialTable.name;
  return put.some(isPassword) || deleted.some(isPassword);
}

/** Converts the ARN of a KMS key to the id of its database row. */
function rowIdOfKey(arn: string): string {
  const [, , , region, account, resource = ''] = arn.split(':');
  return `${account}/${region}/${resource.slice('key/'.length)}`;
}

/**
 * Whether a call may have changed a `sync` table. A write that committed nothing counts too, because its
 * response may confirm another call's change.
 */
export const mayHaveChanged = ({ change, bound }: PipelineCall, tables: Tables): boolean =>
  change === undefined ? !bound.operation.readOnly : writesSyncTable(change, tables);

/** Returns the ids of the keys and the key material that a call's response depends on. */
function keyRowsOf({ record, change, operation }: PipelineCall): readonly string[] {
  const used = record.uses.flatMap(({ keyArn, materialId }) => {
    const keyId = rowIdOfKey(keyArn);
    return [keyId, `${keyId}/${materialId}`];
  });
  // With a public key, a client can encrypt data without calling the server again.
  const published = operation === 'GetPublicKey' ? record.resources.map(rowIdOfKey) : [];
  const created = (change?.put ?? [])
    .filter((row) => isKeyRow(row) && row.read === undefined)
    .map(({ id }) => id);
  return [...used, ...published, ...created];
}

/** Returns the row ids of the keys and the key material that a commit creates. */
const newKeysOf = ({ put = [] }: StoreChange): readonly string[] =>
  put.filter((row) => isKeyRow(row) && row.version === 1).map(({ id }) => id);

/** Tracks commits to the tables that are backed up synchronously (`sync`), and makes calls wait for them. */
export class CommitTracker {
  /** The database, wrapped to track commits. All reads and commits of the API process MUST go through it. */
  readonly store: Store;
  /** The number of commits that changed the password of a custom key store. */
  passwordChanges = 0;
  readonly #backlog: Backlog;
  readonly #tables: Tables;
  /** Whether the settings forbid the use of key material that is not backed up. A reload can change that. */
  readonly #refusesInOutage: () => boolean;
  /** Undefined if the server has no repository. */
  #backup: Backup | undefined;
  #log: Log | undefined;

  constructor(backlog: Backlog, tables: Tables, refusesInOutage: () => boolean) {
    const { store } = backlog;
    this.store = withCommit(store, (change) =>
      writesSyncTable(change, tables) ? this.#commitTracked(change) : store.commit(change),
    );
    this.#backlog = backlog;
    this.#tables = tables;
    this.#refusesInOutage = refusesInOutage;
  }

  /** Creates the backup, and makes calls wait for it. It MUST resolve before the first call. */
  async createBackup(parts: BackupWriterParts): Promise<Backup> {
    this.#log = parts.log;
    this.#backup = await this.#backlog.createBackup(parts);
    return this.#backup;
  }

  /** Undefined if the server has no repository. */
  get backupState(): BackupState | undefined {
    return this.#backup?.state;
  }

  /**
   * Returns the ids of the keys and key material that must not be used yet, because they are not backed up.
   */
  readonly withheldMaterial = (): Backlog['keys'] | undefined => {
    const { keys } = this.#backlog;
    return keys.size > 0 && this.#backup !== undefined && this.#refusesInOutage() ? keys : undefined;
  };

  /**
   * Waits until what a call changed, and the key material that it used, are in the repository. In an outage
   * of the repository, it rejects only for new key material.
   *
   * After any other commit, it reads the database's latest changes, to learn of a hand-over (the pause for a
   * successor). A hand-over does not wait for a frozen node. When that node wakes up, catching up keeps it
   * from acknowledging an upload that the last recovery point lacks.
   */
  readonly beforeAnswer = (call: PipelineCall): Promise<void> | undefined => {
    if (this.#backup === undefined || this.#backlog.isEmpty) return undefined;
    if (mayHaveChanged(call, this.#tables) || this.#usesUnsavedKey(call))
      return this.#waitForBackup(this.#backup, call);
    const hasCommitted = call.change !== undefined;
    return hasCommitted ? this.#backlog.catchUp() : undefined;
  };

  /** Waits for the next recovery point. The backlog changes meanwhile, so each step checks it again. */
  async #waitForBackup(backup: Backup, call: PipelineCall): Promise<void> {
    // A call that would otherwise be refused waits longer.
    const isSaved = await backup.save(this.#usesWithheldKey(call) ? 'long' : 'brief');
    // Before refusing the call, make sure that the list of keys is as new as that point.
    if (isSaved && this.#usesUnsavedKey(call)) await this.#backlog.catchUp();
    if (this.#usesWithheldKey(call)) throw notBackedUp();
    if (!isSaved) this.#logUnsaved(backup, call);
  }

  /**
   * Logs that a change was acknowledged without a backup. After a disaster, the operator relies on the
   * absence of these lines to decide that nothing was revoked. So no log level may hide them, and a call
   * that only confirms an earlier change is logged too.
   */
  #logUnsaved({ state, hasLateChanges }: Backup, call: PipelineCall): void {
    // Do not log on a restored server that has not been promoted to production, because its backup has not
    // started.
    const hasStarted = state.newest !== undefined || state.problem !== undefined || hasLateChanges;
    const { service, operation, requestId } = call;
    if (hasStarted && mayHaveChanged(call, this.#tables))
      this.#log?.error('a change is acknowledged without a backup', { service, operation, requestId });
  }

  /** Whether a call's response depends on key material that is not in the repository yet. */
  #usesUnsavedKey(call: PipelineCall): boolean {
    const { keys } = this.#backlog;
    return keys.size > 0 && keyRowsOf(call).some((id) => keys.has(id));
  }

  /** Whether a call must be refused unless its key material reaches the repository. */
  #usesWithheldKey(call: PipelineCall): boolean {
    return this.#usesUnsavedKey(call) && this.#refusesInOutage();
  }

  /** Commits a change to a `sync` table. A new key that an outage would withhold is not committed at all. */
  async #commitTracked(change: StoreChange): Promise<CommitResult> {
    const backup = this.#backup;
    // If keys are allowed in an outage, none are tracked, because the list would grow for as long as the
    // outage lasts.
    const newKeys = backup && this.#refusesInOutage() ? newKeysOf(change) : [];
    if (newKeys.length > 0 && !(await backup?.probe())) throw notBackedUp();
    try {
      return await this.#backlog.commit(change, newKeys);
    } finally {
      // A commit that rejects may still have taken effect.
      if (changesKeyStorePassword(change)) this.passwordChanges += 1;
      backup?.wake();
    }
  }
}
