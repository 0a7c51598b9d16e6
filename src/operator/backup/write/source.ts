/** What a backup reads from a running server, and how it writes one instant of it. */

import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Clock } from '../../../core/clock.ts';
import type { FileJournal, JournalExtent, SegmentExtent } from '../../../platform/audit/journal/journal.ts';
import { segmentPath } from '../../../platform/audit/journal/segment-file.ts';
import type { Row, Store, StoreCut } from '../../../platform/database/contract.ts';
import { macText } from '../../../platform/database/row-content.ts';
import type { RowAuthenticator, Rows, Stored } from '../../../platform/database/rows-contract.ts';
import type { FileRef, Table } from '../../../platform/database/table.ts';
import type { ClusterImages } from '../../../services/cloudhsm/index.ts';
import type { ContentBucket } from '../../../services/s3/index.ts';
import { JOURNAL_FOLDER } from '../../data-files.ts';
import type { Domain } from '../../domain-keys/domain.ts';
import { BackupError } from '../errors.ts';
import type { ArchiveWriter } from '../repository/archive.ts';
import { COPY_CHUNK } from '../repository/copies.ts';
import { readUpTo } from '../repository/folder.ts';
import type { Captures } from '../volumes/captures.ts';

export interface BackupSource {
  readonly data: string;
  readonly node: string;
  readonly lockholm: string;
  readonly clock: Clock;
  readonly store: Store;
  readonly rows: Rows;
  readonly journal: FileJournal;
  readonly authenticator: RowAuthenticator;
  readonly domain: Pick<Domain, 'inForce'>;
  readonly clusters: Pick<ClusterImages, 'take'>;
  readonly captures: Pick<Captures, 'take' | 'drop' | 'readBlock'>;
  /** Where the content of objects is, unless it is in the data folder. */
  readonly bucket?: Pick<ContentBucket, 'locate'> | undefined;
  /** Whether the server has a repository. If not, captures last only as long as a lone snapshot is being written. */
  readonly isContinuous: boolean;
  readonly tableNamed: (name: string) => Table<object>;
  /** See `ServiceContent.listedFiles`. */
  readonly listedFiles: (table: Table<object>, row: Stored<object>) => Promise<readonly FileRef[]>;
  /** Counts the commits that changed the password of a key store. */
  readonly passwordChanges: () => number;
  /** See `Point.timeline`. */
  readonly timeline: () => string;
}

export interface Instant {
  readonly cut: StoreCut;
  readonly extent: JournalExtent;
}

/**
 * Cuts journal and rows in one turn of the event loop. An entry in the journal then has its change in the rows, and a
 * change in the rows has its event in the journal or in the outbox.
 */
export async function cutInstant({ journal, store }: BackupSource): Promise<Instant> {
  // Between the microtasks that complete an append, the journal's size and its last event disagree.
  await nextTurn();
  return { extent: journal.extent, cut: await store.cut() };
}

const KINDS = ['log', 'bodies'] as const;

/** Returns the paths of the journal's closed segments. */
export const closedSegments = ({ closed }: JournalExtent): readonly string[] =>
  closed.flatMap(({ first }) => KINDS.map((kind) => segmentPath(JOURNAL_FOLDER, first, kind)));

/** Writes the outbox and the rows that changed after `since`, or all rows. Reports those that may name files. */
export async function writeRows(
  archive: ArchiveWriter,
  source: BackupSource,
  cut: StoreCut,
  since: string | undefined,
  withFiles?: (row: Row) => void,
): Promise<void> {
  for (let page = await cut.next(since); page.length > 0; page = await cut.next(since))
    for (const row of page) {
      const { backup, files } = source.tableNamed(row.table);
      if (backup === 'never') continue;
      await archive.add(['row', row.table, row.id, row.version, macText(row)], row.content);
      if (files !== 'none' && row.version > 0) withFiles?.(row);
    }
  for (const { id, envelope, body, mac } of cut.outbox)
    await archive.add(
      ['outbox', id, envelope.length, Buffer.from(mac).toString('base64')],
      Buffer.concat([envelope, body]),
    );
}

/** Writes the journal's bytes after `since`. */
export async function writeJournal(
  archive: ArchiveWriter,
  data: string,
  { closed, last }: JournalExtent,
  since: SegmentExtent,
): Promise<void> {
  for (const segment of [...closed, last].filter(({ first }) => first >= since.first))
    for (const kind of KINDS) {
      const path = segmentPath(JOURNAL_FOLDER, segment.first, kind);
      await using file = await open(join(data, path), 'r');
      for (let at = segment.first === since.first ? since[kind] : 0; at < segment[kind]; at += COPY_CHUNK) {
        const size = Math.min(COPY_CHUNK, segment[kind] - at);
        const bytes = await readUpTo(file, at, size);
        if (bytes.length < size) throw new BackupError('unavailable', `${path} of the server was truncated`);
        await archive.add(['range', path, at], bytes);
      }
    }
}
