/**
 * Presents the journal as the segment files that a repository holds.
 *
 * A segment ends at a fixed size, and wherever a segment of the journal's store begins. The boundaries then
 * depend only on the entries, so every node derives the same files. And retention always removes whole
 * segments.
 */

import type { Hash } from 'node:crypto';
import { JOURNAL_FOLDER } from '../../../base/files/data-files.ts';
import { assertDefined } from '../../../base/ids.ts';
import { TaskQueue } from '../../../base/scheduling/task-queue.ts';
import { isLostEntry, leafHash } from '../../../verify/log/entry.ts';
import { encodeRecords, recordSizes } from '../../convert/segments/records.ts';
import {
  chainStart,
  encodeSegmentHeader,
  FIRST_CHAIN,
  type FileKind,
  HEADER_SIZE,
  KINDS,
  type SegmentHeader,
  segmentPath,
  VERSION,
} from '../../convert/segments/segment-file.ts';
import type { JournalEntry, ServerJournal } from '../../platform/audit/contract.ts';
import type { JournalStore } from '../../platform/audit/journal/store.ts';
import { type LogSnapshot, snapshotLog } from '../../platform/audit/journal/transfer.ts';
import { ignoreConflict } from '../../platform/database/conflict.ts';
import type { LogAuthenticator, Rows } from '../../platform/database/rows-contract.ts';
import { scanAll } from '../../platform/database/scan-all.ts';
import { BackupError } from '../errors.ts';
import { type SegmentStart, segmentId, segmentTable } from '../nodes/records.ts';
import { COPY_CHUNK, type ReadChunk } from '../repository/copies.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import { copyName } from '../repository/repository.ts';
import type { Instant, JournalRange } from './source.ts';

/** This size is part of the format. A node that used another would contradict the points of other nodes. */
const SEGMENT_BYTES = 256 * 1024 * 1024;

export interface JournalSegmentsParts {
  readonly store: Pick<JournalStore, 'cut'>;
  readonly journal: Pick<ServerJournal, 'catchUp' | 'read' | 'name'>;
  readonly rows: Rows;
  readonly authenticator: LogAuthenticator;
  /** For tests. */
  readonly segmentBytes?: number;
}

interface Segment extends SegmentStart {
  readonly first: number;
}

/** The last segment, as far as it has been read. */
interface Tail extends Record<FileKind, number> {
  readonly segment: Segment;
  readonly chain: Hash;
  size: number;
  lastEvent: string;
}

export class JournalSegments {
  readonly #parts: JournalSegmentsParts;
  readonly #cuts = new TaskQueue();
  #closed: readonly Segment[] = [];
  #tail: Tail | undefined;

  constructor(parts: JournalSegmentsParts) {
    this.#parts = parts;
  }

  /** Reads rows and journal at one instant. */
  cut(): Promise<Instant> {
    const { store, journal, authenticator } = this.#parts;
    return this.#cuts.run(async () => {
      await journal.catchUp();
      const { rows: cut, journal: instant } = await store.cut();
      try {
        const log = await snapshotLog({ store: instant, authenticator });
        const { unnumbered } = log;
        const { tail, isRepaired } = await this.#advance(log);
        return { cut, unnumbered, isRepaired, ...this.#filesUpTo(tail) };
      } catch (error) {
        await cut.close();
        throw error;
      }
    });
  }

  async #advance(log: LogSnapshot) {
    let isRepaired = false;
    const { segmentBytes = SEGMENT_BYTES } = this.#parts;
    let tail = this.#tail && this.#tail.segment.first >= log.first ? this.#tail : await this.#load(log);
    this.#tail = tail;
    const partitions = new Set(await log.partitions());
    for await (const entry of log.read(tail.size)) {
      const { id, index } = entry;
      isRepaired ||= isLostEntry(entry);
      const { first, restoredTo = 0 } = tail.segment;
      const isFull = tail.log + tail.bodies >= segmentBytes && index >= restoredTo;
      if (index > first && (isFull || partitions.has(index))) {
        const next = await this.#begin(index, tail.chain.copy().digest('hex'));
        this.#closed = [...this.#closed, tail.segment];
        [tail, this.#tail] = [next, next];
      }
      tail.chain.update(leafHash(entry.envelope));
      const sizes = recordSizes(entry);
      for (const kind of KINDS) tail[kind] += sizes[kind];
      tail.size = index + 1;
      tail.lastEvent = id;
    }
    this.#closed = this.#closed.filter(({ first }) => first >= log.first);
    if ((this.#closed[0] ?? tail.segment).first !== log.first)
      throw new BackupError('damaged', `the database has no segment that begins at entry ${log.first}`);
    return { tail, isRepaired };
  }

  async #load({ first, size }: LogSnapshot): Promise<Tail> {
    const { rows } = this.#parts;
    const segments: Segment[] = [];
    for await (const row of scanAll(rows, segmentTable, '')) {
      const start = Number(row.id);
      if (start < first) await rows.commit(segmentTable.delete(row)).catch(ignoreConflict);
      else if (start <= size) segments.push({ ...row.value, first: start });
    }
    const last = segments.pop();
    this.#closed = segments;
    return last === undefined ? this.#begin(first, FIRST_CHAIN.toString('hex')) : this.#tailOf(last);
  }

  /** Another node may have stored the same segment. */
  async #begin(first: number, previous: string): Promise<Tail> {
    const { rows } = this.#parts;
    const id = segmentId(first);
    await rows.commit(segmentTable.insert(id, { version: VERSION, previous })).catch(ignoreConflict);
    const [stored] = await rows.getTogether([[segmentTable, id]]);
    return this.#tailOf({ ...assertDefined(stored, 'segment').value, first });
  }

  #tailOf(segment: Segment): Tail {
    const chain = chainStart(this.#headerOf(segment));
    return { segment, chain, size: segment.first, log: HEADER_SIZE, bodies: HEADER_SIZE, lastEvent: '' };
  }

  #headerOf({ first, previous }: Segment): SegmentHeader {
    return { first, previous: Buffer.from(previous, 'hex'), node: this.#parts.journal.name };
  }

  #filesUpTo({
    segment: last,
    size,
    lastEvent,
    log,
    bodies,
  }: Tail): Omit<Instant, 'cut' | 'unnumbered' | 'isRepaired'> {
    const closed = this.#closed;
    const spans = [...closed, last].map((segment, i, all) => ({ segment, end: all[i + 1]?.first ?? size }));
    const encode = this.#encode.bind(this);
    return {
      extent: {
        first: (closed[0] ?? last).first,
        size,
        lastEvent,
        closed,
        last: { first: last.first, log, bodies },
      },
      async *ranges(since) {
        for (const { segment, end } of spans)
          if (segment.first > (since?.last.first ?? last.first - 1)) yield* encode(segment, end);
          else if (segment.first === since?.last.first)
            yield* encode(segment, end, { ...since.last, size: since.size });
      },
      copySegment(repository: RepositoryAccess, first, kind) {
        const { segment, end } = assertDefined(
          spans.find((span) => span.segment.first === first),
          'segment',
        );
        const path = segmentPath(JOURNAL_FOLDER, first, kind);
        return repository.copy(copyName(path), chunksOf(encode(segment, end), path));
      },
    };
  }

  /** Yields the bytes of a segment up to the index `end`, from its headers on or after `since`. */
  async *#encode(
    segment: Segment,
    end: number,
    since?: Readonly<Record<FileKind | 'size', number>>,
  ): AsyncGenerator<JournalRange> {
    const at = { log: since?.log ?? 0, bodies: since?.bodies ?? 0 };
    const range = (kind: FileKind, bytes: Buffer): JournalRange => {
      at[kind] += bytes.length;
      return { path: segmentPath(JOURNAL_FOLDER, segment.first, kind), at: at[kind] - bytes.length, bytes };
    };
    if (since === undefined)
      for (const kind of KINDS) yield range(kind, encodeSegmentHeader(kind, this.#headerOf(segment)));
    let entries = [] as JournalEntry[];
    let bytes = 0;
    for await (const entry of this.#entries(since?.size ?? segment.first, end)) {
      entries.push(entry);
      bytes += entry.envelope.length + entry.body.length;
      if (bytes < COPY_CHUNK && entry.index + 1 < end) continue;
      const records = encodeRecords(entries, entry.index + 1 - entries.length - segment.first);
      for (const kind of KINDS) yield range(kind, records[kind]);
      [entries, bytes] = [[], 0];
    }
  }

  /** Numbered entries never change, so they need not be read in the transaction of the cut. */
  async *#entries(from: number, end: number): AsyncGenerator<JournalEntry> {
    if (from >= end) return;
    const { journal } = this.#parts;
    await journal.catchUp();
    let next = from;
    for await (const entry of journal.read(from)) {
      if (entry.index !== next) break;
      yield entry;
      if (++next === end) return;
    }
    throw new BackupError('unavailable', `entry ${next} of the audit log has expired`);
  }
}

/**
 * Stores the headers of imported segment files, so that the server can continue their repository. `size` is
 * the number of entries in the imported journal.
 */
export async function keepSegmentHeaders(
  rows: Rows,
  headers: readonly SegmentHeader[],
  size: number,
): Promise<void> {
  for (const { first, previous } of headers) {
    const id = segmentId(first);
    const value = { version: VERSION, previous: previous.toString('hex'), restoredTo: size };
    await rows.commit(segmentTable.upsert(id, await rows.get(segmentTable, id), value));
  }
}

/** Returns a reader of one file among the ranges. It MUST be read in order. */
function chunksOf(ranges: AsyncIterator<JournalRange>, path: string): ReadChunk {
  let rest = Buffer.alloc(0);
  return async () => {
    while (rest.length < COPY_CHUNK) {
      const { done, value } = await ranges.next();
      if (done) break;
      if (value.path === path) rest = Buffer.concat([rest, value.bytes]);
    }
    const chunk = rest.subarray(0, COPY_CHUNK);
    rest = rest.subarray(chunk.length);
    return chunk;
  };
}
