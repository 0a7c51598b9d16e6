/**
 * Restores one recovery point into a new data folder, without a server. Only a repository in a bucket needs
 * the seal.
 *
 * A server must never start on half a restore, so the work is done in a temporary folder, which is renamed at
 * the end. The steps are:
 *
 * 1. Choose the recovery point, and the snapshot and earlier points that lead to it (plan.ts).
 * 2. Apply those in order, which gives the database rows and the audit log.
 * 3. Copy the objects, volumes and HSM backups that belong to that point.
 * 4. Write the *pending restore*, a file that tells the first start to complete the restore
 *    (pending-restore.ts).
 *
 * Only the snapshot and the points after it must be intact. Other damage is reported as a loss.
 *
 * No engine runs here, so only hashes are checked. The pending restore carries the MACs of the archives to
 * the first start, which verifies them before it serves any request.
 */

import { existsSync } from 'node:fs';
import { mkdir, readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { randomUUID } from '../../../../base/crypto/random.ts';
import { messageOf } from '../../../../base/errors.ts';
import { databasePath, nodePath, pendingRestorePath } from '../../../../base/files/data-files.ts';
import { openDataFolder, refuseDevelopmentFolder } from '../../../../base/files/data-folder.ts';
import { syncFolder } from '../../../../base/files/durable-file.ts';
import { ignoreMissing } from '../../../../base/files/missing-files.ts';
import { canonicalJson } from '../../../../base/text/canonical-json.ts';
import { HSM_BACKUPS_FOLDER } from '../../../../keys/hsm-host/files.ts';
import type { SealedRecoveryPoint } from '../../../../keys/seal/state.ts';
import type { BucketSettings } from '../../../platform/bucket/settings.ts';
import type { Row } from '../../../platform/database/contract.ts';
import type { Database } from '../../../platform/database/postgres/index.ts';
import { openDiskMap, openStoreLoader, requireEmpty } from '../../../platform/database/restore.ts';
import { openUnverifiedRows, readUnverifiedRow } from '../../../platform/database/sqlite/inspect.ts';
import type { Table } from '../../../platform/database/table.ts';
import { RULES_ROW, rulesTable } from '../../../platform/service/custodians/rules.ts';
import { decodeState, domainRow } from '../../../rotation/domain-keys/state-row.ts';
import type { ClusterImage } from '../../../services/cloudhsm/index.ts';
import { generationOf } from '../../../services/s3/index.ts';
import { BackupError } from '../errors.ts';
import { proofRow } from '../repository/archive.ts';
import { folderRepository } from '../repository/folder.ts';
import { refuseDevelopmentRepository } from '../repository/identity.ts';
import { withProgress } from '../repository/progress.ts';
import type { RecoveryPoint } from '../repository/recovery-point.ts';
import { snapshotWarnings, staleClusterText } from '../repository/recovery-point.ts';
import type { Repository } from '../repository/repository.ts';
import { pointName, requireRepository } from '../repository/repository.ts';
import { captureTable } from '../volumes/capture.ts';
import { hasDisks, type RestoredVolumes, restoreVolumes } from '../volumes/restore.ts';
import { applyPlan, saveLaterCalls } from './apply-plan.ts';
import type { RequiredContent, RequiredRef } from './content.ts';
import { collectRequiredContent, restoreContent } from './content.ts';
import { predatesTheft } from './later-theft.ts';
import { lockPartialFolder, partialFolder } from './partial-folder.ts';
import type { PendingRestore } from './pending-restore.ts';
import { restoreProof } from './pending-restore.ts';
import { lastCompleteTime, planRestore, waitForContent } from './plan.ts';
import { readClaim, TargetBucket } from './target-bucket.ts';
import { syncTree, TargetFiles } from './target-files.ts';
import { TargetRows } from './target-rows.ts';
import { findLoadedRestore, moveRows, requireNoLocalData } from './target-store.ts';
import { TargetVolumes } from './target-volumes.ts';

/**
 * The part of a recovery point that `lockholm backup retrieve` needs. The result has no volumes and no HSMs,
 * so it can never become a production server.
 */
interface Selection {
  /** Only the content of these tables is restored. */
  readonly tables: readonly Table<object>[];
  /** Whether to restore a row. */
  keeps(row: Row): boolean;
  /** Called with the folder that has the rows, before content is copied. It may reject. */
  check(folder: string): Promise<void>;
}

export interface RestoreOptions {
  readonly backup: string;
  /** The repository to read. The default is the folder at the path `backup`. */
  readonly repository?: Repository | undefined;
  /** The data folder to create. It must be empty or not exist. */
  readonly data: string;
  readonly tables: readonly Table<object>[];
  /** Milliseconds since the epoch. Default: the newest recovery point. */
  readonly at?: number | undefined;
  readonly selection?: Selection;
  /**
   * Set for a copy of a repository. Its newest recovery point is not the server's, so the restore counts as a
   * rollback.
   */
  readonly isCopy?: boolean;
  /** Rejects if damage hides the newest recovery point, instead of restoring an earlier one. */
  readonly needsNewest?: boolean;
  /**
   * An unused prefix of a bucket. If it is set, the content of objects goes there, not into the data folder.
   */
  readonly objectBucket?: BucketSettings | undefined;
  /** An empty database for the rows. If it is set, `data` becomes the folder of the first node. */
  readonly database?: Database | undefined;
  /** With `database`, an empty folder for a new volume host. Otherwise nodes keep the host that they had. */
  readonly volumeData?: string | undefined;
  /**
   * The data folder of a single server whose objects stay in their bucket. Its claim (the record that it owns
   * the bucket's prefix) is carried over.
   */
  readonly keepsBucketOf?: string | undefined;
  /** Set by `lockholm recover`, which also promotes the restored server to production. */
  readonly isRecovery?: true;
  /** Makes the first start record that the original server was stolen, and create a new local CA. */
  readonly isStolen?: boolean;
  /**
   * When the latest theft that the operator's files show was reported, in milliseconds since the epoch. The
   * backup may have no record of it.
   */
  readonly knownTheft?: number | undefined;
  /** Waits for the content that a running server is still copying, instead of reporting it as missing. */
  readonly waitsForContent?: true;
  /** Called before the long work, with the time that will be restored and the losses known so far. */
  readonly chosen?: (time: number, losses: readonly string[]) => void;
  /** Called before content is copied. It rejects if the server could not start with the operator's seal. */
  readonly checkSeal?: (point: SealedRecoveryPoint) => Promise<void>;
  /** Called with the number of bytes read so far. */
  readonly progress?: (bytes: number) => void;
}

export interface RestoreResult {
  readonly pendingRestore: PendingRestore;
  readonly losses: readonly string[];
  /** The losses that are not due to damage: the server had not backed up these HSM clusters and disks yet. */
  readonly unsaved?: { readonly clusters: number; readonly disks: RestoredVolumes['uncaptured'] };
  /**
   * Whether the restored recovery point is the last one of a hand-over, and so lacks nothing. It is false if
   * the repository has a later recovery point.
   */
  readonly isFinal?: boolean;
  readonly volumeTimes?: RestoredVolumes['volumeTimes'];
  /** Whether the rows have volumes or snapshots whose content was left on their host. */
  readonly keepsVolumeHost?: boolean;
  /** If content is missing, the time of the last recovery point that has all of its content. */
  readonly lastComplete?: number | undefined;
}

/** The maximum number of losses of one kind that are listed by name. */
const MAX_NAMED = 1000;
const UNKNOWN_LOSSES =
  'the list of what the interrupted restore lacked: lockholm admin scrub names such objects';

/**
 * Restores a backup. If it rejects, nothing was changed, because the folder is renamed only when it is
 * complete. The exception is a failure after the rows may have been committed to `database`: everything
 * is then kept, as after a crash, so that the next run can finish.
 */
export async function restoreBackup(options: RestoreOptions): Promise<RestoreResult> {
  const { data, database } = options;
  refuseDevelopmentFolder(data);
  // An interrupted restore of a development version must be neither completed nor discarded.
  refuseDevelopmentFolder(partialFolder(data));
  await refuseDevelopmentRepository(repositoryOf(options), options.backup);
  const found = await stat(data).catch(ignoreMissing);
  if (found !== undefined && (!found.isDirectory() || (await readdir(data)).length > 0))
    throw new BackupError(
      'target',
      `${data} exists and is not empty: a backup is restored into a new folder. Nothing was restored`,
    );
  using _lock = lockPartialFolder(data);
  const partial = partialFolder(data);
  const loaded = database && (await findLoadedRestore(partial, database));
  if (loaded) {
    await renameDurably(partial, data);
    return { pendingRestore: loaded, losses: [UNKNOWN_LOSSES] };
  }
  if (database) await requireEmpty(database, database.name);
  using bucket = options.objectBucket && new TargetBucket(options.objectBucket, partial);
  await bucket?.discardInterrupted(partial);
  await rm(partial, { recursive: true, force: true });
  await mkdir(partial, { mode: 0o700 });
  let volumes: TargetVolumes | undefined;
  try {
    if (options.volumeData !== undefined) volumes = await TargetVolumes.open(options.volumeData, data);
    await openDataFolder(partial);
    const restored = await fill(options, partial, bucket, volumes);
    await writeFile(pendingRestorePath(partial), `${canonicalJson(restored.pendingRestore)}\n`, {
      mode: 0o600,
    });
    await syncTree(partial);
    await volumes?.finish();
    if (database) await moveRows(partial, database, restored.pendingRestore);
    await renameDurably(partial, data);
    return restored;
  } catch (error) {
    // A database that does not answer may have committed the rows.
    if (database && (await findLoadedRestore(partial, database).catch(() => true)))
      throw new BackupError(
        'target',
        `${messageOf(error)}\nThe database ${database.name} may already have the restored rows, which need the files in ${partial}. Keep both, fix the error, and repeat the command`,
      );
    try {
      if (existsSync(partial)) await Promise.all([bucket?.discard(), volumes?.discard()]);
    } finally {
      await rm(partial, { recursive: true, force: true });
    }
    throw error;
  }
}

/** Renames the folder durably. rename(2) replaces an empty target, but fails if the target has any files. */
async function renameDurably(partial: string, data: string): Promise<void> {
  await rename(partial, data);
  await syncFolder(dirname(data));
}

const repositoryOf = ({ repository, backup }: RestoreOptions): Repository =>
  repository ?? folderRepository(backup);

async function fill(
  options: RestoreOptions,
  folder: string,
  bucket: TargetBucket | undefined,
  volumes: TargetVolumes | undefined,
): Promise<RestoreResult> {
  using files = new TargetFiles(folder);
  using wanted = openDiskMap<RequiredRef>(join(folder, 'wanted.db'));
  const restored = await restoreRecoveryPoint(options, files, wanted, bucket, volumes);
  const missing = new Set<string>();
  let more = 0;
  for (const [, { row }] of wanted.entries('')) {
    if (missing.size < MAX_NAMED) missing.add(`the content of ${row} is missing`);
    else more += 1;
  }
  if (more > 0)
    missing.add(`${more} more files or ranges are missing: lockholm admin scrub names their objects`);
  return { ...restored, losses: [...restored.losses, ...missing] };
}

async function restoreRecoveryPoint(
  options: RestoreOptions,
  files: TargetFiles,
  wanted: RequiredContent,
  bucket?: TargetBucket,
  host?: TargetVolumes,
): Promise<RestoreResult> {
  const { backup: path, at, tables, database, keepsBucketOf, selection } = options;
  const repository = withProgress(repositoryOf(options), options.progress);
  const plan = await planRestore(repository, at);
  const point = plan.target.summary;
  if (options.needsNewest && plan.damage.length > 0)
    throw new BackupError(
      'damaged',
      `${plan.damage[0]} in ${path}: use another copy of the backup, or choose an earlier recovery point with --at ${new Date(point.time).toISOString()}. Nothing was restored`,
    );
  const { staleClusters, clusters: images } = selection ? { staleClusters: [], clusters: [] } : point;
  const warnings = snapshotWarnings(plan.snapshot.summary);
  const losses = [...plan.damage, ...plan.otherDamage, ...warnings, ...staleClusters.map(staleClusterText)];
  options.chosen?.(point.time, losses);
  using store = openStoreLoader(databasePath(files.folder));
  if (point.schema > store.schema)
    throw new BackupError(
      'newer',
      `Lockholm ${point.lockholm} wrote this backup: restore it with that version or a later one`,
    );
  const rows = new TargetRows(store.put, tables);
  const log = await applyPlan(repository, plan, files, (row) => {
    if (selection?.keeps(row) !== false) rows.add(row);
  });
  const earlier = await rows.repair(repository, point);
  for (const row of keepsBucketOf === undefined ? [] : readClaim(keepsBucketOf)) store.put(row);
  store.finish(point.position);
  await options.checkSeal?.(readSealedPoint(files.folder, point));
  await selection?.check(files.folder);
  await writeFile(nodePath(files.folder), `${point.node}\n`, { mode: 0o600 });
  // The table of captures (the backed-up states of volumes) is left out, because `restoreVolumes` reads their
  // files itself.
  await collectRequiredContent(
    wanted,
    files.folder,
    selection?.tables ?? tables.filter(({ name }) => name !== captureTable.name),
  );
  if (database)
    await requireNoLocalData(point, wanted, files.folder, {
      hasBucket: bucket !== undefined,
      hasVolumeFolder: host !== undefined,
    });
  // The objects that stay in their bucket need not be restored.
  if (keepsBucketOf !== undefined)
    for (const [key, ref] of wanted.entries('')) if (generationOf(ref)) wanted.take(key);
  if (options.waitsForContent) await waitForContent(repository, point);
  await bucket?.claim(files);
  const damagedArchives = await restoreContent(
    repository,
    point.number,
    wanted,
    files,
    bucket,
    selection !== undefined,
  );
  const isLast = async () => (await repository.size(pointName(point.number + 1))) === undefined;
  const volumes =
    selection || (database && !host)
      ? undefined
      : await restoreVolumes(repository, files.folder, (host ?? files).folder, isLast);
  const clusters: ClusterImage[] = [];
  // Restore only the HSMs of the server's own machine. Those on other machines outlast the server, and their
  // backups stay in the repository.
  for (const image of images.filter(({ remote }) => remote === undefined)) {
    const file = { path: `${HSM_BACKUPS_FOLDER}/${image.backupId}`, sha256: image.content.sha256 };
    if (await files.copy(repository, file, image.copy)) clusters.push(image);
    else losses.push(staleClusterText({ ...image, problem: `${image.copy} is missing or damaged.` }));
  }
  const later =
    at === undefined || point.isOnDemand || selection
      ? []
      : await saveLaterCalls(repository, point.hasChanges ? plan.target : plan.snapshot, files.folder);
  const isBeforeTheft =
    !selection && !options.isStolen && (await predatesTheft(repository, files.folder, options));
  const isNewest =
    at === undefined && !options.isCopy && !isBeforeTheft && !point.isOnDemand && plan.damage.length === 0;
  const proofs = [plan.snapshot, plan.target, ...earlier, ...later].map((archive) =>
    restoreProof(proofRow(archive)),
  );
  const result: RestoreResult = {
    pendingRestore: {
      format: 2,
      id: randomUUID(),
      backup: point.repository,
      path,
      time: point.time,
      newestPoint: isNewest ? plan.target.hash : null,
      ...(await findCustodians(files.folder)),
      clusters,
      proofs,
      ...(options.isRecovery && { isRecovery: true }),
      ...(options.isCopy && { isCopy: true }),
      ...(options.isStolen && { isStolen: true }),
      ...(isBeforeTheft && { predatesTheft: true }),
      ...(database && { store: 'filled' }),
      ...(host && volumes && { volumeHost: { id: host.id, images: volumes.images } }),
      ...(point.seal !== undefined && { seal: point.seal }),
    },
    losses: [
      ...losses,
      ...log.losses,
      ...nameRows(rows.damaged),
      ...damagedArchives,
      ...(volumes?.losses ?? []),
    ],
    unsaved: { clusters: point.staleClusters.length, disks: volumes?.uncaptured ?? [] },
    isFinal: isNewest && point.isFinal === true,
    volumeTimes: volumes?.volumeTimes ?? {},
    keepsVolumeHost: volumes === undefined && (await hasDisks(files.folder)),
    lastComplete:
      selection || (warnings.length === 0 && wanted.entries('').next().done)
        ? undefined
        : await lastCompleteTime(repository, point),
  };
  // If the repository's disk has dropped out, intact files were counted as missing.
  await requireRepository(repository);
  // The damaged rows are added last, because none of the steps above may read them.
  addDamagedRows(files.folder, rows.damaged, point);
  return result;
}

function addDamagedRows(folder: string, rows: readonly Row[], { position }: RecoveryPoint): void {
  if (rows.length === 0) return;
  using store = openStoreLoader(databasePath(folder));
  for (const row of rows) store.put(row);
  store.finish(position);
}

const nameRows = (rows: readonly Row[]): readonly string[] => [
  ...rows
    .slice(0, MAX_NAMED)
    .map(({ table, id }) => `the row ${table} ${id} is damaged, and has no good copy`),
  ...(rows.length > MAX_NAMED
    ? [`${rows.length - MAX_NAMED} more rows are damaged: lockholm admin scrub names them`]
    : []),
];

async function findCustodians(folder: string): Promise<Pick<PendingRestore, 'custodians'>> {
  using rows = openUnverifiedRows(databasePath(folder));
  const people = (await rows.get(rulesTable, RULES_ROW))?.value.rules.people;
  return people ? { custodians: people.map(({ name }) => name) } : {};
}

function readSealedPoint(folder: string, { seal: generation = 1, time }: RecoveryPoint): SealedRecoveryPoint {
  const row = readUnverifiedRow(databasePath(folder), domainRow.table, domainRow.id);
  return { generation, time, domainState: row === undefined ? new Uint8Array() : decodeState(row).blob };
}
