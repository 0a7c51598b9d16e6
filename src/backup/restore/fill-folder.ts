/**
 * Writes one recovery point into the temporary folder of a restore, and collects what is missing. restore.ts
 * creates that folder, and then renames or discards it.
 */

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { randomUUID } from '@lockholm/base/crypto/random';
import { databasePath, nodePath } from '@lockholm/base/files/data-files';
import { unknownVersionMessage } from '@lockholm/base/unknown-version';
import type { ClusterImage } from '@lockholm/cloudhsm';
import { hasVolumeHost } from '@lockholm/ebs';
import { HSM_BACKUPS_FOLDER } from '@lockholm/keys/hsm-host/files';
import type { Row } from '@lockholm/platform/database/contract';
import { openDiskMap, openStoreLoader, type StoreLoader } from '@lockholm/platform/database/restore';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { OLDEST_SCHEMA } from '@lockholm/platform/database/schema-version';
import { openUnverifiedRows } from '@lockholm/platform/database/sqlite/inspect';
import { generationOf } from '@lockholm/s3';
import { BackupError } from '../errors.ts';
import { copyRecordTable, copyRowId } from '../last-copies/records.ts';
import { type ArchiveProof, isOutline, proofRow } from '../repository/archive.ts';
import { canDecrypt } from '../repository/encrypted-records.ts';
import { findNewestRecoveryPoint } from '../repository/newest.ts';
import { withProgress } from '../repository/progress.ts';
import type { CopiedRow, RecoveryPoint } from '../repository/recovery-point.ts';
import { snapshotWarnings, staleClusterText } from '../repository/recovery-point.ts';
import type { Repository } from '../repository/repository.ts';
import { pointName, requireRepository } from '../repository/repository.ts';
import { captureTable, listCaptures } from '../volumes/capture.ts';
import { hasDisks, type RestoredVolumes, restoreVolumes } from '../volumes/restore.ts';
import { applyPlan, saveLaterCalls } from './apply-plan.ts';
import type { RequiredContent, RequiredRef } from './content.ts';
import { collectRequiredContent, restoreContent } from './content.ts';
import { type CopyFile, withDownloads } from './downloads.ts';
import { findLaterSuspensions } from './later-calls.ts';
import { readLaterStates } from './later-rows.ts';
import { findLaterSettings, type LaterSettings } from './later-settings.ts';
import { predatesTheft } from './later-theft.ts';
import { NeededEntries } from './needed-entries.ts';
import type { RestoreOptions, RestoreResult } from './options.ts';
import type { PendingRestore } from './pending-restore.ts';
import { restoreProof } from './pending-restore.ts';
import { lastCompleteTime, planRestore, type RestorePlan, waitForContent } from './plan.ts';
import { openSourceFolder } from './source-folder.ts';
import { readClaim, type TargetBucket } from './target-bucket.ts';
import { TargetFiles } from './target-files.ts';
import { TargetRows } from './target-rows.ts';
import { requireNoLocalData } from './target-store.ts';
import type { TargetVolumes } from './target-volumes.ts';
import { unsealRepository } from './unseal.ts';

/** The maximum number of losses of one kind that are listed by name. */
const MAX_NAMED = 1000;

export const repositoryOf = ({ repository, backup }: RestoreOptions): Repository =>
  repository ?? openSourceFolder(backup);

/** A restore in progress: what it reads, and where it writes. */
interface Restore {
  readonly options: RestoreOptions;
  readonly repository: Repository;
  readonly plan: RestorePlan;
  /** The recovery point that is being restored. */
  readonly point: RecoveryPoint;
  readonly files: TargetFiles;
  readonly copyFile: CopyFile;
  /** The content that has not been copied yet. What remains at the end is lost. */
  readonly wanted: RequiredContent;
  /** Where objects go, if not into the data folder. */
  readonly bucket: TargetBucket | undefined;
  /** Where volumes go, if not into the data folder. */
  readonly volumeHost: TargetVolumes | undefined;
}

/** Restores the recovery point that `options` select into `folder`. The caller syncs the folder. */
export async function fillFolder(
  options: RestoreOptions,
  folder: string,
  bucket: TargetBucket | undefined,
  volumeHost: TargetVolumes | undefined,
): Promise<RestoreResult> {
  using files = new TargetFiles(folder);
  using wanted = openDiskMap<RequiredRef>(join(folder, 'wanted.db'));
  const sealed = withProgress(repositoryOf(options), options.progress);
  const plan = await planRestore(sealed, options.at);
  const point = plan.target.summary;
  if (options.needsNewest && plan.damage.length > 0)
    throw new BackupError(
      'damaged',
      `${plan.damage[0]} in ${options.backup}: use another copy of the backup, or choose an earlier recovery point with --at ${new Date(point.time).toISOString()}. Nothing was restored`,
    );
  const repository = await unsealRepository(sealed, plan, options.openSeal);
  const restored = await withDownloads(options, files, (copyFile) =>
    restoreRecoveryPoint({ options, repository, plan, point, files, copyFile, wanted, bucket, volumeHost }),
  );
  return { ...restored, losses: [...restored.losses, ...nameMissingContent(wanted)] };
}

/** Runs the steps of a restore. The rows come first, because they determine which content is needed. */
async function restoreRecoveryPoint(restore: Restore): Promise<RestoreResult> {
  const { options, repository, point } = restore;
  const { folder } = restore.files;
  const knownLosses = listKnownLosses(restore);
  options.chosen?.(point.time, knownLosses);

  using store = openStoreLoader(databasePath(folder));
  const rows = await restoreRowsAndLog(restore, store);
  await options.selection?.check(folder, (ref) => readLaterStates(repository, point, ref));
  await writeFile(nodePath(folder), `${point.node}\n`, { mode: 0o600 });

  await findWantedContent(restore);
  const damagedArchives = await copyWantedContent(restore);
  const volumes = await restoreDisks(restore);
  const hsms = await restoreHsmBackups(restore);
  const history = await examineLaterHistory(restore);

  const result: RestoreResult = {
    pendingRestore: await describePendingRestore(restore, { rows, volumes, hsms, history }),
    losses: [...knownLosses, ...hsms.losses, ...rows.losses, ...damagedArchives, ...(volumes?.losses ?? [])],
    unsaved: { clusters: point.staleClusters.length, disks: volumes?.uncaptured ?? [] },
    isFinal: history.isNewest && point.isFinal === true,
    volumeTimes: volumes?.volumeTimes ?? {},
    keepsVolumeHost: volumes === undefined && (await hasDisks(folder)),
    lastComplete: await findCompleteAlternative(restore),
  };
  // If the repository's disk has dropped out, intact files were counted as missing.
  await requireRepository(repository);
  // The damaged rows are added last, because none of the steps above may read them.
  addDamagedRows(folder, rows.damaged, point);
  return result;
}

/** Returns the losses that the plan shows, before anything is copied. */
function listKnownLosses({ options, plan, point }: Restore): readonly string[] {
  const staleClusters = options.selection ? [] : point.staleClusters;
  return [
    ...plan.damage,
    ...plan.otherDamage,
    ...snapshotWarnings(plan.snapshot.summary),
    ...staleClusters.map(staleClusterText),
  ];
}

interface RestoredRows {
  /** The rows that have no good copy. They are not in the database yet. */
  readonly damaged: readonly Row[];
  /** The earlier archives from which damaged rows were repaired. */
  readonly repairSources: readonly ArchiveProof[];
  readonly losses: readonly string[];
}

/** Applies the snapshot and the later recovery points, and repairs damaged rows from earlier archives. */
async function restoreRowsAndLog(
  { options, repository, plan, point, files }: Restore,
  store: StoreLoader,
): Promise<RestoredRows> {
  const { tables, selection, keepsBucketOf } = options;
  if (point.schema < OLDEST_SCHEMA || point.schema > store.schema)
    throw new BackupError(
      'unknown-version',
      unknownVersionMessage(`the database in this backup from Lockholm ${point.lockholm}`, point.schema),
    );
  const rows = new TargetRows(store.put, tables);
  const needed = selection && new NeededEntries();
  const put = (row: CopiedRow): void => {
    needed?.add(row);
    if (selection === undefined || selection.keeps(row)) rows.add(row);
  };
  const log = await applyPlan(repository, plan, files, put, needed);
  const repairSources = await rows.repair(repository, point);
  if (keepsBucketOf !== undefined) for (const row of readClaim(keepsBucketOf)) store.put(row);
  store.finish(point.position);
  return { damaged: rows.damaged, repairSources, losses: [...log.losses, ...nameRows(rows.damaged)] };
}

/** Fills `wanted` from the restored rows. Rejects if a node would have to keep content on its own disk. */
async function findWantedContent({
  options,
  point,
  files,
  wanted,
  bucket,
  volumeHost,
}: Restore): Promise<void> {
  // The table of captures (the backed-up states of volumes) is left out, because `restoreVolumes` reads their
  // files itself.
  const tables = options.tables.filter(({ name }) => name !== captureTable.name);
  await collectRequiredContent(wanted, files.folder, tables);
  if (options.database)
    await requireNoLocalData(point, wanted, files.folder, {
      hasBucket: bucket !== undefined,
      hasVolumeFolder: volumeHost !== undefined,
    });
  // The objects that stay in their bucket need not be restored.
  if (options.keepsBucketOf !== undefined)
    for (const [key, ref] of wanted.entries('')) if (generationOf(ref)) wanted.take(key);
}

/** Copies objects and other files, and returns a message for each damaged archive that was used. */
async function copyWantedContent(restore: Restore): Promise<readonly string[]> {
  const { options, repository, point, files, wanted, bucket } = restore;
  if (options.waitsForContent) await waitForContent(repository, point);
  await bucket?.claim(files);
  return restoreContent(
    repository,
    point.number,
    wanted,
    files,
    bucket,
    options.selection !== undefined,
    restore.copyFile,
  );
}

/** Restores EBS volumes and snapshots. Returns undefined if they are not part of this restore. */
async function restoreDisks(restore: Restore): Promise<RestoredVolumes | undefined> {
  const { options, repository, point, files, volumeHost } = restore;
  const keepsOldHost = options.database !== undefined && volumeHost === undefined;
  if (options.selection || keepsOldHost) return undefined;
  const isLastPoint = async () => (await repository.size(pointName(point.number + 1))) === undefined;
  return restoreVolumes(repository, files.folder, (volumeHost ?? files).folder, isLastPoint);
}

interface RestoredHsms {
  readonly clusters: readonly ClusterImage[];
  readonly losses: readonly string[];
}

/**
 * Copies the backups of the HSMs on the server's own machine. The HSMs on other machines outlast the server,
 * and their backups stay in the repository.
 */
async function restoreHsmBackups({ options, repository, point, files }: Restore): Promise<RestoredHsms> {
  const localImages = options.selection ? [] : point.clusters.filter(({ remote }) => remote === undefined);
  const clusters: ClusterImage[] = [];
  const losses: string[] = [];
  for (const image of localImages) {
    const file = { path: `${HSM_BACKUPS_FOLDER}/${image.backupId}`, sha256: image.content.sha256 };
    if (await files.copy(repository, file, image.copy)) clusters.push(image);
    else losses.push(staleClusterText({ ...image, problem: `${image.copy} is missing or damaged.` }));
  }
  return {
    clusters,
    losses: [...losses, ...(options.selection ? [] : await nameLeftImages(files.folder, point))],
  };
}

/** Names the clusters whose newest image had stayed in a former repository, or under an earlier seal. */
async function nameLeftImages(folder: string, { clusters, staleClusters, isOnDemand }: RecoveryPoint) {
  using rows = openUnverifiedRows(databasePath(folder));
  const covered = new Set([...clusters, ...staleClusters].map(({ clusterId }) => clusterId));
  return (await Array.fromAsync(scanAll(rows, copyRecordTable, copyRowId(''))))
    .filter(({ value }) => value.kind === 'image' && value.isLeft && !isOnDemand && !covered.has(value.id))
    .map(
      ({ value }) =>
        `the keys of HSM cluster ${value.id} are not in this backup: they were not carried over from ${value.place.path}`,
    );
}

/** What happened on the server after the restored recovery point. */
interface LaterHistory {
  /** The archives that authenticate the list of calls that the restore undoes. */
  readonly archives: readonly ArchiveProof[];
  readonly settings: LaterSettings | undefined;
  /** Whether a theft was reported that the restored rows do not record. */
  readonly isBeforeTheft: boolean;
  /** Whether the restored state is the server's last one. If not, the restore is a rollback. */
  readonly isNewest: boolean;
  readonly mayLackFacts: boolean;
}

/** Decides whether the restore is a rollback. For a chosen time, it also saves the calls that are undone. */
async function examineLaterHistory({
  options,
  repository,
  plan,
  point,
  files,
}: Restore): Promise<LaterHistory> {
  const { at, selection, isStolen, isCopy } = options;
  const listsLaterCalls = at !== undefined && !point.isOnDemand && !selection;
  const lastApplied = point.hasChanges ? plan.target : plan.snapshot;
  const archives = listsLaterCalls ? await saveLaterCalls(repository, lastApplied, files.folder) : [];
  const isBeforeTheft = !selection && !isStolen && (await predatesTheft(repository, files.folder, options));
  const isNewest =
    at === undefined && !isCopy && !isBeforeTheft && !point.isOnDemand && plan.damage.length === 0;
  // No saved setting is trusted after a theft.
  const needsSettings = options.needsLaterSettings && at !== undefined && !isStolen && !isBeforeTheft;
  const settings = needsSettings ? await findLaterSettings(repository, point) : undefined;
  const mayLackFacts =
    !isNewest &&
    !selection &&
    (isCopy || isBeforeTheft || point.isOnDemand || (await endsUnreadably(repository, point, plan)));
  return {
    archives,
    settings,
    isBeforeTheft,
    isNewest,
    mayLackFacts: (options.hasSuccessor || mayLackFacts) === true,
  };
}

/** Whether the repository's last state is damaged, or needs a later seal than `point`. */
async function endsUnreadably(
  repository: Repository,
  point: RecoveryPoint,
  plan: RestorePlan,
): Promise<boolean> {
  const { head, damaged } = await findNewestRecoveryPoint(repository);
  if (head === undefined || isOutline(head) || head.summary.seal !== point.seal) return true;
  if (!canDecrypt(repository, head.summary.records.keyId)) return true;
  return damaged.length + plan.damage.length > 0;
}

interface StepResults {
  readonly rows: RestoredRows;
  readonly volumes: RestoredVolumes | undefined;
  readonly hsms: RestoredHsms;
  readonly history: LaterHistory;
}

type PendingRestoreDraft = { -readonly [Field in keyof PendingRestore]: PendingRestore[Field] };

/** Returns what the first start needs to authenticate the restored data, and to complete the restore. */
async function describePendingRestore(
  { options, plan, point, files, volumeHost }: Restore,
  { rows, volumes, hsms, history }: StepResults,
): Promise<PendingRestore> {
  const usedArchives = [plan.snapshot, plan.target, ...rows.repairSources, ...history.archives];
  if (history.settings) usedArchives.push(history.settings.archive);
  const pending: PendingRestoreDraft = {
    format: 2,
    id: randomUUID(),
    backup: point.repository,
    path: options.backup,
    time: point.time,
    newestPoint: history.isNewest ? plan.target.hash : null,
    ...(options.selection ? {} : await findHostedCaptures(files.folder)),
    clusters: hsms.clusters,
    proofs: usedArchives.map((archive) => restoreProof(proofRow(archive))),
  };
  if (point.clusters.length > 0 && !point.isOnDemand && !options.selection) pending.images = point.clusters;
  if (options.isRecovery) pending.isRecovery = true;
  if (options.isCopy) pending.isCopy = true;
  if (options.isStolen) pending.isStolen = true;
  if (options.keepsRetention) pending.keepsRetention = true;
  if (history.isBeforeTheft) pending.predatesTheft = true;
  if (history.mayLackFacts) pending.mayLackFacts = true;
  if (history.archives.length > 0) pending.laterSuspensions = await findLaterSuspensions(files.folder);
  if (history.settings) pending.laterSettings = restoreProof(history.settings.row);
  if (options.database) pending.store = 'filled';
  if (volumeHost && volumes) pending.volumeHost = { id: volumeHost.id, images: volumes.images };
  if (point.seal !== undefined) pending.seal = point.seal;
  return pending;
}

/** If a full restore lacks rows or content, returns the time of the last recovery point that lacks none. */
async function findCompleteAlternative(restore: Restore): Promise<number | undefined> {
  const { options, repository, plan, point, wanted } = restore;
  if (options.selection) return undefined;
  const isComplete = snapshotWarnings(plan.snapshot.summary).length === 0 && wanted.entries('').next().done;
  return isComplete ? undefined : lastCompleteTime(repository, point);
}

function nameMissingContent(wanted: RequiredContent): ReadonlySet<string> {
  const messages = new Set<string>();
  let unnamed = 0;
  for (const [, { row }] of wanted.entries('')) {
    if (messages.size < MAX_NAMED) messages.add(`the content of ${row} is missing`);
    else unnamed += 1;
  }
  if (unnamed > 0)
    messages.add(`${unnamed} more files or ranges are missing: lockholm admin scrub names their objects`);
  return messages;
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

async function findHostedCaptures(folder: string): Promise<Pick<PendingRestore, 'captures'>> {
  using rows = openUnverifiedRows(databasePath(folder));
  return (await hasVolumeHost(rows)) ? { captures: await listCaptures(rows) } : {};
}
