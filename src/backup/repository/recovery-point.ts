/**
 * Defines the summaries and records in a backup repository's archives. A recovery point has the rows and
 * audit log entries that changed since the previous point, and a snapshot has all of them. Format:
 * docs/internals/formats/backups.md#recovery-points.
 */

import { isoTime } from '@lockholm/base/aws/operator-shapes';
import type { StaleCluster, StoredImage } from '@lockholm/cloudhsm';
import type { Row } from '@lockholm/platform/database/contract';
import type { FileRef } from '@lockholm/platform/database/table';
import type { RotationProofs } from '@lockholm/seal-rotation/rotation-record';
import { BackupError } from '../errors.ts';

/**
 * The entries of the audit log that a recovery point covers: from index `first` up to, but excluding, `size`.
 */
interface JournalExtent {
  readonly first: number;
  readonly size: number;
  /** The id of the last event; empty if it is not known. */
  readonly lastEvent: string;
}

export type BytesByAccount = Readonly<Record<string, number>>;

/**
 * The content that was not backed up, because the repository was full. It includes content that was
 * overwritten or deleted afterwards.
 */
export interface SkippedContent {
  /** The time of the first recovery point that lacks some of it, in milliseconds since the epoch. */
  readonly since: number;
  readonly bytes: BytesByAccount;
}

export function skippedContentText({ since, bytes }: SkippedContent): string {
  const amounts = Object.entries(bytes)
    .sort(([, a], [, b]) => b - a)
    .map(([account, size]) => `${Math.ceil(size / 2 ** 20)} MiB in account ${account}`);
  return `content that found no space since ${isoTime(since)}: ${amounts.join(', ')}`;
}

/** The summary of a recovery point or a snapshot. */
export interface RecoveryPoint {
  readonly number: number;
  /**
   * Identifies the instant at which the data was read. A recovery point and its snapshot have the same id.
   */
  readonly id: string;
  /** Milliseconds since the epoch. */
  readonly time: number;
  /** The hash of the previous recovery point's summary; empty in the first. */
  readonly previous: string;
  /** If false, the recovery point has no records and needs its snapshot. */
  readonly hasChanges: boolean;
  /** Whether this is an on-demand backup, which `lockholm backup create` wrote. */
  readonly isOnDemand: boolean;
  /** The id of the repository. */
  readonly repository: string;
  /** The version of Lockholm that wrote the recovery point. */
  readonly lockholm: string;
  /** The name of the node that began the audit log. */
  readonly node: string;
  /** The name of the node that wrote it. */
  readonly writer: string;
  /** The data folder of the single server that wrote it. */
  readonly folder?: string;
  /** The id of the server's last restore; empty if there was none. */
  readonly timeline: string;
  /**
   * The number of the first recovery point after the last rollback (histories.ts). It is absent if this seal
   * has written no abandoned point.
   */
  readonly historyFrom?: number;
  /** The version of the database schema. */
  readonly schema: number;
  /** The position in the database's list of changes up to which commits are included. */
  readonly position: string;
  /**
   * The generation of the seal that can decrypt the recovery point. Each rotation of the seal begins a
   * generation. The field is absent before the first rotation.
   */
  readonly seal?: number;
  /**
   * A server with an earlier generation of the seal cannot verify this recovery point. These proofs let such
   * a server detect that it was replaced.
   */
  readonly rotations?: RotationProofs;
  /** The ids of the domain keys, which encrypt all stored key material. */
  readonly domainKeys: readonly number[];
  readonly journal: JournalExtent;
  /**
   * In a snapshot, the paths of the files with the audit log, which are stored separately in the repository.
   */
  readonly segments: readonly string[];
  /** The backups (images) of the HSM clusters. */
  readonly clusters: readonly StoredImage[];
  /** The HSM clusters whose latest changes may be missing. */
  readonly staleClusters: readonly StaleCluster[];
  /**
   * The name of the content index, which lists the objects and files that were copied. It is null if no row
   * names a file.
   */
  readonly content: string | null;
  /** The recovery points and snapshots whose content was still being copied. */
  readonly pending: readonly string[];
  /** Set if content was skipped for lack of space since the last complete snapshot. */
  readonly shortfall?: SkippedContent;
  /**
   * The number of rows whose content is missing, according to the indexes that were finished by then
   * (../write/losses.ts). It is absent if the writer did not know.
   */
  readonly lacking?: number;
  /**
   * Set on the last recovery point of a hand-over to a successor, if it lacks nothing. The server must write
   * another point before it serves again.
   */
  readonly isFinal?: true;
  /**
   * In a snapshot, whether it is known to have all rows of the database (../write/snapshot-rows.ts). It is
   * absent in a recovery point.
   */
  readonly isVerified?: boolean;
}

/** Returns the warning for a snapshot that failed its verification, or none. */
export const snapshotWarnings = ({ isVerified, time }: RecoveryPoint): readonly string[] =>
  isVerified === false
    ? [`the snapshot of ${isoTime(time)} was taken from a damaged database, and may lack keys and objects`]
    : [];

/**
 * A running server writes a recovery point every minute. After this time, pending content is no longer
 * expected.
 */
export const ABANDONED_MS = 120_000;

/**
 * Adds the pending, skipped and lost content to a summary. A recovery point that lacks anything is not final.
 */
export function withPending(
  { isFinal, ...point }: RecoveryPoint,
  pending: ReadonlySet<string>,
  shortfall?: SkippedContent,
  lacking?: number,
): RecoveryPoint {
  const lacksNothing = pending.size === 0 && !shortfall && !lacking && point.staleClusters.length === 0;
  return {
    ...point,
    pending: [...pending],
    ...(shortfall && { shortfall }),
    ...(lacking !== undefined && { lacking }),
    ...(isFinal && lacksNothing && { isFinal }),
  };
}

/**
 * The part of a recovery point that is readable without the seal. It is enough to write the next point, and
 * has no names of accounts, keys or objects.
 */
export type Outline = Pick<
  RecoveryPoint,
  'number' | 'time' | 'previous' | 'timeline' | 'position' | 'journal' | 'rotations'
>;

/** An outline has a fixed size, so it has the proofs of only this many rotations. */
const OUTLINE_ROTATIONS = 16;

export function outlineOf({
  number,
  time,
  previous,
  timeline,
  position,
  journal,
  rotations = {},
}: Outline): Outline {
  const proofs = Object.fromEntries(Object.entries(rotations).slice(-OUTLINE_ROTATIONS));
  return { number, time, previous, timeline, position, journal, rotations: proofs };
}

export const pointOfOutline = (outline: Outline, seal: number): RecoveryPoint => ({
  ...outlineOf(outline),
  seal,
  id: '',
  repository: '',
  lockholm: '',
  node: '',
  writer: '',
  schema: 0,
  hasChanges: false,
  isOnDemand: false,
  domainKeys: [],
  segments: [],
  clusters: [],
  staleClusters: [],
  content: null,
  pending: [],
});

export const needsOtherSeal = (
  { name, summary }: { name: string; summary: RecoveryPoint },
  damage: readonly string[] = [],
): BackupError =>
  new BackupError(
    'seal',
    [
      ...damage,
      `${name} is encrypted for another seal: use generation ${summary.seal ?? 1} of the seal of its server`,
    ].join('; '),
  );

/**
 * The summary of a content index, the archive that lists the content which was copied for a recovery point.
 */
export interface ContentSummary {
  /** The number of rows, files and ranges that the server no longer had, or that were damaged. */
  readonly lost: number;
  /** The rows that name the first few of them. Names of rows are stored as `encryptRowName` returns them. */
  readonly lostRows?: readonly string[];
  /** The rows whose losses in earlier indexes have ended: this index has their content, or they are gone. */
  readonly retried?: readonly string[];
  /**
   * Set if content was skipped, because it did not fit outside the space that is reserved for keys and
   * permissions.
   */
  readonly skipped?: BytesByAccount;
}

/** Whether an index exists, and has all the content of its rows. */
export const isComplete = (index?: Omit<ContentSummary, 'lost'> & { lost: number | undefined }): boolean =>
  index?.lost === 0 && index.skipped === undefined;

/** The header of a record. Paths are relative to the data folder, and MACs are in base64. */
export type RecordHeader =
  | readonly [kind: 'row', table: string, id: string, version: number, mac: string, fault?: 'damaged']
  | readonly [kind: 'unnumbered']
  | readonly [kind: 'block']
  | readonly [kind: 'encrypted']
  | readonly [kind: 'range', path: string, at: number]
  | readonly [kind: 'span', path: string, first: number, last: number, start: number, size: number]
  | readonly [kind: 'file', path: string]
  | readonly [kind: 'list', path: string, at: number, files: readonly FileRef[]]
  | readonly [kind: 'lost', path: string, row: string];

/** Returns the offset that identifies content within its file, or -1 for a whole file. */
export const offsetOf = ({ range }: FileRef): number => (range === 'whole' ? -1 : range.at);

/** A row as it is stored in a backup. If it is damaged, nothing in it may be used. */
export type CopiedRow = Row & { readonly isDamaged?: true };

export const rowOfRecord = (
  [, table, id, version, mac, fault]: Extract<RecordHeader, { 0: 'row' }>,
  content: Buffer,
): CopiedRow => ({
  table,
  id,
  version,
  content,
  mac: Buffer.from(mac, 'base64'),
  ...(fault && { isDamaged: true }),
});

/** Whether bytes were read from a hole in a compacted file. Holes read as zeros, and ciphertext does not. */
export const isHole = (bytes: Buffer): boolean => bytes.length > 0 && bytes.every((byte) => byte === 0);

export const staleClusterText = ({ clusterId, problem }: Omit<StaleCluster, 'account'>): string =>
  `the latest keys and users of HSM cluster ${clusterId} may not be in the backup: ${problem}`;
