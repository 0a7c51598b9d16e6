/** What a backup reads from a running server, and how it writes one instant of it. */

import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Clock } from '../../core/clock.ts';
import type { Tiles } from '../../log/tree/tiles.ts';
import type { ServerJournal } from '../../platform/audit/contract.ts';
import type { FileJournal, JournalExtent, SegmentExtent } from '../../platform/audit/journal/journal.ts';
import { type FileKind, segmentPath } from '../../platform/audit/journal/segment-file.ts';
import { scanSegment } from '../../platform/audit/journal/segment-scan.ts';
import type { Row, Store, StoreCut } from '../../platform/database/contract.ts';
import { macText } from '../../platform/database/row-content.ts';
import type { RowAuthenticator, Rows, Stored } from '../../platform/database/rows-contract.ts';
import type { FileRef, Table, Tables } from '../../platform/database/table.ts';
import { JOURNAL_FOLDER } from '../../platform/files/data-files.ts';
import type { Domain } from '../../seal/domain-keys/domain.ts';
import type { ClusterImages } from '../../services/cloudhsm/index.ts';
import type { ContentBucket } from '../../services/s3/index.ts';
import { BackupError } from '../errors.ts';
import type { ArchiveWriter } from '../repository/archive.ts';
import { COPY_CHUNK, ignoreLost } from '../repository/copies.ts';
import { readUpTo } from '../repository/folder.ts';
import type { Point } from '../repository/point.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import { copyName } from '../repository/repository.ts';
import type { Captures } from '../volumes/captures.ts';

export interface BackupSource extends Tables {
  readonly data: string;
  readonly node: string;
  readonly lockholm: string;
  readonly clock: Clock;
  readonly store: Store;
  readonly rows: Rows;
  readonly journal: ServerJournal;
  readonly cut: () => Promise<Instant>;
  readonly authenticator: RowAuthenticator;
  readonly domain: Pick<Domain, 'inForce'>;
  readonly clusters: Pick<ClusterImages, 'take'>;
  readonly captures: Pick<Captures, 'take' | 'drop' | 'readManifest' | 'readBlock'>;
  readonly tiles: Pick<Tiles, 'readBundle'>;
  /** Where the content of objects is, unless it is in the data folder. */
  readonly bucket?: Pick<ContentBucket, 'locate'> | undefined;
  /** Whether the server has a repository. If not, captures last only as long as a lone snapshot is being written. */
  readonly isContinuous: boolean;
  /** See `ServiceContent.listedFiles`. */
  readonly listedFiles: (table: Table<object>, row: Stored<object>) => Promise<readonly FileRef[]>;
  /** Counts the commits that changed the password of a key store. */
  readonly passwordChanges: () => number;
  /** See `Point.timeline`. */
  readonly timeline: () => string;
}

/** Bytes of a segment file. The path is relative to a data folder. */
export interface JournalRange {
  readonly path: string;
  readonly at: number;
  readonly bytes: Buffer;
}

/**
 * Rows and journal at one instant. An entry in the journal has its change in the rows, and a change in the rows has its
 * event in the journal or in the outbox. The journal can still be read after the cut is closed.
 */
export interface Instant {
  readonly cut: StoreCut;
  readonly extent: Point['journal'] & { readonly closed: readonly { readonly first: number }[] };
  /** Yields the journal's bytes after an earlier extent, or else those of its last segment. */
  ranges(since?: Point['journal']): AsyncIterable<JournalRange>;
  /** Copies a file of a closed segment, unless the repository has it. Returns false if neither has it. */
  copySegment(repository: RepositoryAccess, first: number, kind: FileKind): Promise<boolean>;
}

/** Cuts a journal in files and its store in one turn of the event loop. */
export async function cutFiles(data: string, journal: FileJournal, store: Store): Promise<Instant> {
  // Between the microtasks that complete an append, the journal's size and its last event disagree.
  await nextTurn();
  const { extent } = journal;
  let scanned: number | undefined;
  return {
    extent,
    cut: await store.cut(),
    ranges: (since) =>
      readRanges(data, extent, since?.last ?? { first: extent.last.first, log: 0, bodies: 0 }),
    async copySegment(repository, first, kind) {
      const path = segmentPath(JOURNAL_FOLDER, first, kind);
      if (await repository.copy(copyName(path), null)) return true;
      // The copy will displace the bytes in older points, and a restored server does not start with a damaged segment.
      if (scanned !== first) await scanSegment(join(data, JOURNAL_FOLDER), first, false).catch(ignoreLost);
      scanned = first;
      return repository.copy(copyName(path), { path: join(data, path) });
    },
  };
}

export const KINDS = ['log', 'bodies'] as const;

/** Returns the files of the journal's closed segments. */
export const closedSegments = ({ closed }: Pick<Instant['extent'], 'closed'>) =>
  closed.flatMap(({ first }) =>
    KINDS.map((kind) => ({ first, kind, path: segmentPath(JOURNAL_FOLDER, first, kind) })),
  );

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

/** See `Instant.ranges`. */
export async function writeJournal(archive: ArchiveWriter, instant: Instant, since?: Point['journal']) {
  for await (const { path, at, bytes } of instant.ranges(since))
    await archive.add(['range', path, at], bytes);
}

async function* readRanges(
  data: string,
  { closed, last }: JournalExtent,
  since: SegmentExtent,
): AsyncGenerator<JournalRange> {
  for (const segment of [...closed, last].filter(({ first }) => first >= since.first))
    for (const kind of KINDS) {
      const path = segmentPath(JOURNAL_FOLDER, segment.first, kind);
      await using file = await open(join(data, path), 'r');
      for (let at = segment.first === since.first ? since[kind] : 0; at < segment[kind]; at += COPY_CHUNK) {
        const size = Math.min(COPY_CHUNK, segment[kind] - at);
        const bytes = await readUpTo(file, at, size);
        if (bytes.length < size) throw new BackupError('unavailable', `${path} of the server was truncated`);
        yield { path, at, bytes };
      }
    }
}
