/**
 * Writes one recovery point into the temporary folder of a restore, and collects what is missing. restore.ts
 * creates that folder, and then renames or discards it.
 */

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { randomUUID } from '../../../../base/crypto/random.ts';
import { databasePath, nodePath } from '../../../../base/files/data-files.ts';
import { HSM_BACKUPS_FOLDER } from '../../../../keys/hsm-host/files.ts';
import type { SealedRecoveryPoint } from '../../../../keys/seal/state.ts';
import type { Row } from '../../../platform/database/contract.ts';
import { openReadOnly, openUnverifiedRows } from '../../../platform/database/sqlite/inspect.ts';
import { openDiskMap, openStoreLoader } from '../../../platform/database/sqlite/loader.ts';
import { Reads } from '../../../platform/database/sqlite/reads.ts';
import { RULES_ROW, rulesTable } from '../../../platform/service/custodians/rules.ts';
import { decodeState, domainRow } from '../../../rotation/domain-keys/state-row.ts';
import type { ClusterImage } from '../../../services/cloudhsm/index.ts';
import { generationOf } from '../../../services/s3/index.ts';
import { BackupError } from '../errors.ts';
import { proofRow } from '../repository/archive.ts';
import { folderRepository } from '../repository/folder.ts';
import { withProgress } from '../repository/progress.ts';
import type { RecoveryPoint } from '../repository/recovery-point.ts';
import { snapshotWarnings, staleClusterText } from '../repository/recovery-point.ts';
import type { Repository } from '../repository/repository.ts';
import { pointName, requireRepository } from '../repository/repository.ts';
import { captureTable } from '../volumes/capture.ts';
import { hasDisks, restoreVolumes } from '../volumes/restore.ts';
import { applyPlan, saveLaterCalls } from './apply-plan.ts';
import type { RequiredContent, RequiredRef } from './content.ts';
import { collectRequiredContent, restoreContent } from './content.ts';
import { predatesTheft } from './later-theft.ts';
import type { RestoreOptions, RestoreResult } from './options.ts';
import type { PendingRestore } from './pending-restore.ts';
import { restoreProof } from './pending-restore.ts';
import { lastCompleteTime, planRestore, waitForContent } from './plan.ts';
import { readClaim, type TargetBucket } from './target-bucket.ts';
import { TargetFiles } from './target-files.ts';
import { TargetRows } from './target-rows.ts';
import { requireNoLocalData } from './target-store.ts';
import type { TargetVolumes } from './target-volumes.ts';

/** The maximum number of losses of one kind that are listed by name. */
const MAX_NAMED = 1000;

export const repositoryOf = ({ repository, backup }: RestoreOptions): Repository =>
  repository ?? folderRepository(backup);

export async function fillFolder(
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
  using db = openReadOnly(databasePath(folder), false);
  const row = new Reads(db).get(domainRow.table, domainRow.id);
  return { generation, time, domainState: row === undefined ? new Uint8Array() : decodeState(row).blob };
}
