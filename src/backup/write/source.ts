/**
 * Defines `BackupSource`, the parts of a running server that a backup reads, and writes the rows of a read
 * snapshot (a consistent view of the database) to an archive.
 */

import type { Tiles } from '@lockholm/audit-tree/tree/tiles';
import type { Clock } from '@lockholm/base/clock';
import type { ClusterImages } from '@lockholm/cloudhsm';
import type { EncodedEvent, ServerJournal } from '@lockholm/platform/audit/contract';
import type { RestoreRecord } from '@lockholm/platform/auth/suspension/restore-record';
import type { ReadSnapshot, Row, Store } from '@lockholm/platform/database/contract';
import { isCorruption } from '@lockholm/platform/database/contract';
import { macText } from '@lockholm/platform/database/row-content';
import type { RowAuthenticator, Rows, Stored } from '@lockholm/platform/database/rows-contract';
import type { FileRef, Table, Tables } from '@lockholm/platform/database/table';
import type { ContentBucket } from '@lockholm/s3';
import type { Domain } from '@lockholm/seal-rotation/domain-keys/domain';
import { markDamaged } from '../copies/check-rows.ts';
import type { Finding } from '../copies/contract.ts';
import type { BackupDeployment } from '../deployment.ts';
import type { ArchiveWriter } from '../repository/archive.ts';
import type { CopiedRow, RecoveryPoint } from '../repository/recovery-point.ts';
import { writeUnnumbered } from '../repository/unnumbered.ts';
import type { Captures } from '../volumes/captures.ts';

export interface BackupSource extends Tables {
  readonly data: string;
  /** The name of the node that began the audit log. */
  readonly node: string;
  /** The name of this node. */
  readonly writer: string;
  /** The version of Lockholm. */
  readonly lockholm: string;
  readonly clock: Clock;
  readonly store: Store;
  readonly rows: Rows;
  readonly journal: ServerJournal;
  /** `isUrgent` means that a call waits for the recovery point (`createInstantReader`). */
  readonly readSnapshot: (isUrgent?: boolean) => Promise<Instant>;
  readonly authenticator: RowAuthenticator;
  /** The domain state, which lists the keys that encrypt all stored key material. */
  readonly domain: Pick<Domain, 'inForce'>;
  readonly clusters: Pick<ClusterImages, 'take' | 'takeRemote'>;
  /** The frozen copies of volumes and EBS snapshots. */
  readonly captures: Captures;
  /** The stored hashes of the audit log's Merkle tree. */
  readonly tiles: Pick<Tiles, 'readBundle'>;
  /** Where the content of objects is, unless it is in the data folder. */
  readonly bucket?: Pick<ContentBucket, 'locate'> | undefined;
  readonly deployment: BackupDeployment;
  /**
   * Whether the server has a repository. If not, captures last only as long as an on-demand backup is being
   * written.
   */
  readonly isContinuous: boolean;
  /** Returns the files that a row names indirectly, such as the parts of a multipart object. */
  readonly listedFiles: (table: Table<object>, row: Stored<object>) => Promise<readonly FileRef[]>;
  /** Counts the commits that changed the password of a key store. */
  readonly passwordChanges: () => number;
  /** Returns the id of the server's last restore, or the empty string if there was none. */
  readonly timeline: () => string;
  readonly lastRestore?: () => RestoreRecord | undefined;
  /**
   * Whether a row contradicts the audit log. An old recovery point may then have the only copy of its right
   * state.
   */
  readonly hasRefusedRows: () => boolean;
  /**
   * Compares all rows that authorization depends on against the audit log, so that `hasRefusedRows` covers
   * unread rows too.
   */
  readonly compareRows: () => Promise<unknown>;
  /**
   * Whether the seal was rotated, and only an earlier one is known to be saved. After the loss of this
   * machine, only the recovery points from before the rotation could be restored.
   */
  readonly isRotationUnsaved: () => Promise<boolean>;
  /** Called for all damage that a writer finds. It MUST NOT throw. */
  readonly report: (finding: Finding) => void;
}

/** The parts that authenticate a recovery point. */
export interface SealedSource {
  readonly authenticator: RowAuthenticator;
  readonly domain: { readonly inForce: { readonly sealGeneration: number } };
}

/**
 * The database rows and the audit log at one instant. The two agree: the rows have the change of every entry,
 * and every change has its event, either in the log or among the `unnumbered` events, which have no index
 * yet. The log can still be read after the read snapshot is closed.
 */
export interface Instant {
  readonly readSnapshot: ReadSnapshot;
  readonly unnumbered: readonly EncodedEvent[];
  readonly extent: RecoveryPoint['journal'];
  /** The first index of each segment, a part of the audit log that expires as a whole. */
  readonly segments: ReadonlySet<number>;
  /** Yields the encoded blocks of a range of audit log entries. `end` is exclusive. */
  frames(from: number, end: number): AsyncGenerator<Buffer>;
}

/**
 * Writes the unnumbered events, and the rows that changed after `since`. Without `since`, it writes all rows.
 * It calls `forIndex` for each row that may name files, and for each damaged one.
 */
export async function writeRows(
  archive: ArchiveWriter,
  source: BackupSource,
  {
    readSnapshot,
    unnumbered,
  }: Pick<Instant, 'unnumbered'> & { readonly readSnapshot: Pick<ReadSnapshot, 'next'> },
  since: string | undefined,
  forIndex?: (row: CopiedRow) => void,
): Promise<void> {
  for (let page = await readSnapshot.next(since); page.length > 0; page = await readSnapshot.next(since)) {
    const copied = page.filter((row) => isCopied(row, findTable(source, row.table)));
    for (const row of await markDamaged(copied, source)) {
      const { table, id, version, isDamaged } = row;
      const head = ['row', table, id, version, macText(row)] as const;
      await archive.add(isDamaged ? [...head, 'damaged'] : head, row.content);
      if (isDamaged) source.report({ kind: 'row', table, id });
      if (isDamaged || (version > 0 && findTable(source, table)?.files !== 'none')) forIndex?.(row);
    }
  }
  await writeUnnumbered(archive, unnumbered);
}

/**
 * Whether a row belongs in the backup. A changed row that cannot be read (`ReadSnapshot.next`) is stored as
 * damaged if it names content, so that a restore reports the loss. Any other unreadable row keeps its last
 * state in the backup, because startup may need it. If authorization depends on that row, the restored audit
 * log shows that the state is old.
 */
function isCopied({ version, content, mac }: Row, table: Table<object> | undefined): boolean {
  const isUnreadable = version > 0 && content.length === 0 && mac.length === 0;
  return table?.backup !== 'never' && !(isUnreadable && table?.files === 'none');
}

/**
 * Returns a table's definition, or undefined for an unknown table, because damage can hit the name of a row's
 * table too.
 */
export function findTable(
  { tableNamed }: Pick<Tables, 'tableNamed'>,
  name: string,
): Table<object> | undefined {
  try {
    return tableNamed(name);
  } catch {
    return undefined;
  }
}

/**
 * Whether the repository's newest recovery point `head` ends a history that the server has rolled back, so that
 * nothing may build on it.
 */
export function isAbandonedBy({ lastRestore }: BackupSource, head: RecoveryPoint): boolean {
  const restore = lastRestore?.();
  return restore?.newestPoint === null && head.timeline !== restore.id;
}

/** Returns a handler for `catch`, because new changes must be saved even if the database is corrupt. */
export const ignoreIfCorrupt =
  ({ store }: Pick<BackupSource, 'store'>) =>
  (error: unknown): undefined => {
    if (!isCorruption(error) && store.damage() === undefined) throw error;
  };
