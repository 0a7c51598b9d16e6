/**
 * The record of which backups exist and which times they cover. The custody report relies on it.
 *
 * The record MUST NOT understate what a backup contains, or the report would miss a copy.
 */

import { canonicalJson } from '@lockholm/base/text/canonical-json';
import type { ClusterImage } from '@lockholm/cloudhsm';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { defineTable } from '@lockholm/platform/database/table';
import type { PointRange } from './repository/histories.ts';
import type { RecoveryPoint } from './repository/recovery-point.ts';

/**
 * The record of one backup.
 *
 * A backup may contain any row and any content that the server had from `created` to `completed`, and nothing
 * else. The record must never understate that. So it is updated before data is added to the backup, and after
 * data is removed. Times are milliseconds since the epoch.
 */
export interface BackupRecord {
  readonly id: string;
  /**
   * Absent for an on-demand backup. `unknown` is a placeholder for backups whose records a rollback may have
   * lost.
   */
  readonly kind?: 'repository' | 'unknown';
  /** An absolute path on the server, or a bucket's URL. Empty if it is not known. */
  readonly path: string;
  readonly status: 'Running' | 'Complete' | 'Failed' | 'Deleted';
  /**
   * For a repository, the time of its oldest recovery point. If it has a `provider`, this stays the time of
   * its first point, because the provider may keep what was pruned.
   */
  readonly created: number;
  /** Absent while later states may still be added. */
  readonly completed?: number;
  /**
   * The domain keys (which encrypt all stored key material) and HSM images (backups of HSM clusters) in the
   * backup. Absent if the backup is empty.
   */
  readonly holds?: BackupFacts;
  /** A repository's retention in days, and the number of its oldest recovery point. */
  readonly days?: number;
  readonly firstPoint?: number;
  /**
   * The latest generation of the seal that has written a recovery point. Each rotation of the seal begins a
   * generation. The field is absent before the first rotation.
   */
  readonly seal?: number;
  /**
   * The timeline that wrote to the repository last, and the number of its first recovery point. A timeline is
   * the history since a restore (`RecoveryPoint.timeline`). The field is absent until a restored server
   * writes.
   */
  readonly timeline?: Readonly<{ id: string; from: number }>;
  /** Set if the server has written to another repository since, or has abandoned this history. */
  readonly isLeft?: true;
  /** Set if the backup is an abandoned history: the repository that has it, and its recovery points. */
  readonly abandoned?: PointRange & { readonly repository: string };
  /** Set once its HSM images have rows (last-copies/records.ts). Release 0.9.0 wrote none. */
  readonly hasImageRows?: true;
  /**
   * The name of the S3 store, if the backup is or was in a bucket. The store's provider may keep everything
   * that it was ever sent.
   */
  readonly provider?: string;
  /** Set once its bucket was seen to have versioning, as every locked bucket has. */
  readonly isVersioned?: true;
  readonly deleted?: Deletion;
  readonly failure?: string;
  /** In a high-availability cluster, the node that writes an on-demand backup, and its host. */
  readonly writer?: Readonly<Record<'node' | 'host', string>>;
  /** What a complete on-demand backup lacks. */
  readonly losses?: readonly string[];
  /** The period in which some recovery points lack content, because the repository was full. */
  readonly incomplete?: Readonly<{ from: number; to: number }>;
}

export interface BackupFacts {
  readonly domainKeys: readonly number[];
  /** For each HSM cluster with images in the backup, whether the seal can decrypt any of those images. */
  readonly hsmImages?: Readonly<Record<string, boolean>>;
  /** The local clusters whose image has outlasted the recovery points of its own time, by cluster id. */
  readonly keptImages?: Readonly<Record<string, KeptImage>>;
  /** The images of HSM clusters that run on other machines, by `<cluster id> <machine id> <target>`. */
  readonly remoteImages?: Readonly<Record<string, RemoteImages>>;
}

/**
 * When a kept image was made, and the time of the first recovery point without it. `until` is absent while
 * the image is kept. Both are in milliseconds since the epoch.
 */
export interface KeptImage {
  readonly since: number;
  readonly until?: number;
}

/** Returns the record of kept images after a recovery point, or undefined if no image was ever kept. */
function keptImagesAfter({ time, clusters }: PointFacts, before: BackupFacts['keptImages'] = {}) {
  const ended = Object.entries(before).map(([id, kept]) => [id, { until: time, ...kept }] as const);
  const kept = clusters
    .filter(({ isKept }) => isKept)
    .map(({ clusterId: id, created }) => [id, { since: Math.min(created, before[id]?.since ?? created) }]);
  return ended.length + kept.length === 0
    ? undefined
    : { keptImages: Object.fromEntries([...ended, ...kept]) };
}

/** The parts of a recovery point that its backup's record describes. */
interface PointFacts {
  readonly time: number;
  readonly domainKeys: readonly number[];
  readonly clusters: readonly ClusterImage[];
}

/** The images that one machine has made of a cluster for one target. */
export interface RemoteImages extends Omit<NonNullable<ClusterImage['remote']>, 'recipient'> {
  readonly clusterId: string;
  /** When the oldest remaining image was made, in milliseconds since the epoch. */
  readonly since: number;
  /** Whether the seal of that machine can decrypt any of the images. */
  readonly hostOpens: boolean;
  /**
   * The history of `since`, oldest first. Each pruning adds the time of the first recovery point that it
   * kept, and the new value of `since`. No point from that time on has an older image. An off-site backup may
   * still have the pruned points.
   */
  readonly prunings?: readonly Pruning[];
}

type Pruning = readonly [time: number, since: number];

const MAX_PRUNINGS = 32;

/**
 * Records a pruning. If the history is full, every second entry is dropped, which can only make an image
 * count as older.
 */
function withPruning(images: RemoteImages, time: number, since: number): RemoteImages {
  const { prunings: all = [] } = images;
  if (all.at(-1)?.[1] === since) return images;
  const kept = all.length < MAX_PRUNINGS ? all : all.filter((_, at) => at % 2 === 1);
  return { ...images, since, prunings: [...kept, [time, since]] };
}

interface Deletion {
  readonly time: number;
  /** `removed`: Lockholm removed the files. `declared`: an operator declared that no copy is left. */
  readonly how: 'removed' | 'declared';
  /** The id of the deletion's audit event. */
  readonly eventId: string;
}

/** Backups, by id. */
export const backupTable = defineTable<BackupRecord>({
  name: 'backup',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: 'none',
});

/** Returns the record with the domain keys and HSM images of a recovery point added. */
export function withPoint(record: BackupRecord, point: PointFacts): BackupRecord {
  const hsmImages = { ...record.holds?.hsmImages };
  const remoteImages = { ...record.holds?.remoteImages };
  for (const { clusterId, created, content, remote } of point.clusters) {
    if (remote === undefined) hsmImages[clusterId] ||= content.hostOpens;
    else {
      const { machine, target } = remote;
      const name = `${clusterId} ${machine} ${target}`;
      const known = remoteImages[name] ?? { clusterId, machine, target, since: created, hostOpens: false };
      remoteImages[name] = { ...known, hostOpens: known.hostOpens || content.hostOpens };
    }
  }
  const remote = Object.keys(remoteImages).length > 0 && { remoteImages };
  const domainKeys = [...new Set([...(record.holds?.domainKeys ?? []), ...point.domainKeys])];
  const kept = keptImagesAfter(point, record.holds?.keptImages);
  return { ...record, holds: { domainKeys, hsmImages, ...kept, ...remote } };
}

/** Returns the record of a repository whose recovery points between two times may lack content. */
export function withIncompletePoints(record: BackupRecord, from: number, to: number): BackupRecord {
  const known = record.incomplete ?? { from, to };
  return { ...record, incomplete: { from: Math.min(from, known.from), to: Math.max(to, known.to) } };
}

/** Returns the record of a repository that was pruned up to a snapshot. */
export function withoutPointsBefore(
  { incomplete, ...rest }: BackupRecord,
  kept: Pick<RecoveryPoint, 'number' | 'time' | 'domainKeys' | 'clusters' | 'staleClusters'>,
): BackupRecord {
  const record: BackupRecord =
    incomplete && incomplete.to > kept.time
      ? withIncompletePoints(rest, Math.max(incomplete.from, kept.time), incomplete.to)
      : rest;
  if (record.provider !== undefined) return { ...record, firstPoint: kept.number };
  const domainKeys = (record.holds?.domainKeys ?? []).filter((id) => id >= Math.min(...kept.domainKeys));
  // If a cluster could not be backed up, its image is older than the snapshot. It may still contain keys that
  // were erased since.
  const stale = kept.clusters.filter((image) =>
    kept.staleClusters.some(({ clusterId }) => clusterId === image.clusterId),
  );
  const created = Math.min(kept.time, ...stale.map((image) => image.created));
  // The image of an unreachable machine is old too. Record its age separately, so that it does not affect the
  // report on other clusters.
  const remote = Object.entries(record.holds?.remoteImages ?? {}).map(([name, images]) => {
    const since = kept.clusters.find(({ clusterId }) => clusterId === images.clusterId)?.created ?? kept.time;
    return [name, withPruning(images, kept.time, Math.max(images.since, since))] as const;
  });
  const remoteImages = remote.length > 0 && { remoteImages: Object.fromEntries(remote) };
  return {
    ...record,
    created,
    firstPoint: kept.number,
    holds: { ...record.holds, domainKeys, ...remoteImages },
  };
}

/** Creates or changes a record, unless it would stay the same. */
export const updateBackup = (
  rows: Rows,
  id: string,
  change: (known: BackupRecord | undefined) => BackupRecord,
): Promise<void> =>
  retryConflicts(async () => {
    const stored = await getBackup(rows, id);
    const value = change(stored?.value);
    if (!stored || canonicalJson(value) !== canonicalJson(stored.value))
      await rows.commit(backupTable.upsert(id, stored, value));
  });

/** Marks every repository except `current` as one that the server no longer writes to. */
export async function leaveOtherRepositories(rows: Rows, current: string): Promise<void> {
  for (const { id, value } of await listBackups(rows))
    if (value.kind === 'repository' && id !== current)
      await updateBackup(rows, id, (known = value) => ({ ...known, isLeft: true }));
}

/** Returns the record of a backup in any status, or undefined if the id is unknown. */
export const getBackup = (rows: Rows, id: string): Promise<Stored<BackupRecord> | undefined> =>
  rows.get(backupTable, id);

/** Returns all backup records, oldest first. */
export const listBackups = (rows: Rows): Promise<readonly Stored<BackupRecord>[]> =>
  Array.fromAsync(scanAll(rows, backupTable, ''));
