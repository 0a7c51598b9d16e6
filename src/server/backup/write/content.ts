/** Copies the content that the rows of a point or a snapshot name. */

import { open } from 'node:fs/promises';
import { Gmac } from '../../../base/crypto/gcm.ts';
import { EngineError } from '../../../keys/engine/protocol/messages.ts';
import { type Bundle, bundleTable } from '../../platform/audit/tree-rows.ts';
import { BucketError } from '../../platform/bucket/errors.ts';
import type { Row } from '../../platform/database/contract.ts';
import { StoreError } from '../../platform/database/contract.ts';
import { decodeRow } from '../../platform/database/row-content.ts';
import type { FileRef } from '../../platform/database/table.ts';
import { generationOf } from '../../services/s3/index.ts';
import { ArchiveWriter } from '../repository/archive.ts';
import { COPY_CHUNK, ignoreLost } from '../repository/copies.ts';
import { pathWithin, readUpTo } from '../repository/folder.ts';
import type { ContentSummary } from '../repository/point.ts';
import { isHole, offsetOf } from '../repository/point.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import { copyName, rangesName } from '../repository/repository.ts';
import { blockPath, type Capture, captureTable, Manifest, manifestPath } from '../volumes/capture.ts';
import { BucketContent } from './bucket-content.ts';
import { type Patiently, patienceOf } from './patience.ts';
import type { BackupSource } from './source.ts';

/** This many references are sorted together, so that neighbouring ranges share a read. */
const BATCH = 4096;
const COPIES_AT_ONCE = 4;
const READS_AT_ONCE = 16;
const MAX_LOST_ROWS = 3;

interface ContentRef {
  readonly ref: FileRef;
  readonly row: string;
  /** The content's name in the bucket. It is undefined if the content is in the data folder. */
  readonly generation: string | undefined;
}

interface RangeRef extends ContentRef {
  readonly at: number;
  readonly size: number;
}

export class ContentWriter {
  readonly #repository: RepositoryAccess;
  readonly #source: BackupSource;
  readonly #bucket: BucketContent | undefined;
  readonly #patiently: Patiently;
  readonly #index: ArchiveWriter;
  readonly #archive: ArchiveWriter;
  readonly #files: ContentRef[] = [];
  readonly #ranges: RangeRef[] = [];
  readonly #captures: Capture[] = [];
  readonly #name: string;
  readonly #lostRows = new Set<string>();
  #lost = 0;

  constructor(repository: RepositoryAccess, source: BackupSource, name: string, isLone: boolean) {
    this.#patiently = patienceOf(repository, isLone);
    this.#bucket = source.bucket && new BucketContent(source.bucket, repository, this.#patiently);
    this.#name = name;
    this.#repository = repository;
    this.#source = source;
    this.#index = new ArchiveWriter(repository, name);
    this.#archive = new ArchiveWriter(repository, rangesName(name));
  }

  /**
   * Copies the content of the rows. The index is published last, so its existence proves that the rest is
   * durable.
   */
  async write(rows: Iterable<Row> | AsyncIterable<Row>): Promise<ContentSummary> {
    for await (const row of rows) {
      await this.#addRow(row);
      if (this.#ranges.length >= BATCH) await this.#flushRanges();
      if (this.#files.length >= BATCH) await this.#flushFiles();
    }
    await this.#flushRanges();
    const { authenticator } = this.#source;
    // An interrupted attempt may have published the ranges already. If those differ from these, one attempt
    // could not read some of them, so report a loss.
    if (!(await this.#archive.publishUnlessTaken(authenticator)))
      await this.#addLost(rangesName(this.#name), 'some small objects');
    // Small objects can be restored from here on, however long the large ones take.
    await this.#flushFiles();
    for (const capture of this.#captures) await this.#copyCapture(capture);
    const lost = this.#lost;
    const summary = { lost, ...(lost > 0 && { lostRows: [...this.#lostRows] }) };
    return (await this.#index.publish(summary, authenticator)).summary;
  }

  async #addRow(raw: Row): Promise<void> {
    const table = this.#source.tableNamed(raw.table);
    if (table.files === 'none') return;
    const stored = decodeRow<object>(raw);
    const row = `${raw.table} ${raw.id}`;
    for (const ref of table.files.of(stored.value)) {
      if (table.name === captureTable.name) this.#captures.push(stored.value as Capture);
      else if (table.name === bundleTable.name)
        await this.#copyFrom(ref.path, row, () => this.#source.tiles.readBundle(stored.value as Bundle));
      else this.#addRef(ref, row);
      if (!ref.isList) continue;
      const list = () => this.#source.listedFiles(table, stored);
      const listed = await this.#patiently(list).catch((error: unknown) => {
        // These failures are temporary, so the copy is retried.
        if (error instanceof EngineError || error instanceof StoreError || error instanceof BucketError)
          throw error;
        if ((error as NodeJS.ErrnoException).syscall !== undefined)
          ignoreLost(error as NodeJS.ErrnoException);
      });
      if (listed === undefined) await this.#addLost(ref.path, row);
      else
        await this.#index.add([
          'list',
          ref.path,
          offsetOf(ref),
          listed.map(({ sizes: _, gmac: __, ...file }) => file),
        ]);
      for (const each of listed ?? []) this.#addRef(each, row);
    }
  }

  #addRef(ref: FileRef, row: string): void {
    const { range } = ref;
    const generation = this.#bucket && generationOf(ref);
    if (range === 'whole') this.#files.push({ ref, row, generation });
    else this.#ranges.push({ ref, row, generation, at: range.at, size: range.size });
  }

  /** Damaged bytes are recorded as lost. That stops pruning, so a restore can still use an earlier copy. */
  async #addRange(
    { ref: { path, gmac }, row, at, size }: RangeRef,
    bytes: Buffer | undefined,
  ): Promise<void> {
    if (bytes?.length !== size || isHole(bytes)) return this.#addLost(path, row);
    if (new Gmac(gmac).update(bytes).digest() !== gmac) return this.#addLost(path, row);
    return this.#archive.add(['range', path, at, true], bytes);
  }

  #addLost(path: string, row: string): Promise<void> {
    this.#lost += 1;
    if (this.#lostRows.size < MAX_LOST_ROWS) this.#lostRows.add(row);
    return this.#index.add(['lost', path, row]);
  }

  async #flushRanges(): Promise<void> {
    for (const [path, ranges] of Map.groupBy(this.#ranges.splice(0), ({ ref }) => ref.path))
      await this.#copyRanges(
        path,
        ranges.sort((a, b) => a.at - b.at),
      );
  }

  async #flushFiles(): Promise<void> {
    while (this.#files.length > 0) {
      const files = this.#files.splice(0, COPIES_AT_ONCE);
      const copied = await Promise.all(
        files.map(({ ref, generation }) =>
          this.#bucket && generation
            ? this.#bucket.copy(copyName(ref.path), generation, ref)
            : this.#repository.copy(copyName(ref.path), {
                ...ref,
                path: pathWithin(this.#source.data, ref.path),
              }),
        ),
      );
      for (const [i, { ref, row }] of files.entries())
        await (copied[i] ? this.#index.add(['file', ref.path]) : this.#addLost(ref.path, row));
    }
  }

  /** Calls `read` only if the repository lacks the content. */
  async #copyFrom(path: string, row: string, read: () => Promise<Uint8Array | undefined>): Promise<void> {
    const isCopied =
      (await this.#repository.copy(copyName(path), null)) ||
      (await this.#repository.copy(copyName(path), (await this.#patiently(read)) ?? null));
    await (isCopied ? this.#index.add(['file', path]) : this.#addLost(path, row));
  }

  /** Blocks are named by their hashes, so each is copied once, however many captures have it. */
  async #copyCapture(capture: Capture): Promise<void> {
    const repository = this.#repository;
    const { captures } = this.#source;
    const path = manifestPath(capture.id);
    // Try the repository first, so that a capture which is already there does not need the host.
    const manifest =
      (await Manifest.readFromRepository(repository, capture)) ??
      (await this.#patiently(() => captures.readManifest(capture)));
    if (manifest === undefined) return this.#addLost(path, capture.disk);
    await this.#copyFrom(path, capture.disk, async () => manifest.bytes);
    for (const entry of manifest)
      await this.#copyFrom(blockPath(entry[1]), capture.disk, () => captures.readBlock(capture, entry));
  }

  /**
   * Copies small objects from the bucket. They are stored as ranges of their packs, so that the backup can
   * also be restored into a folder.
   */
  async #copyUnpacked(bucket: BucketContent, ranges: readonly RangeRef[]): Promise<void> {
    for (let first = 0; first < ranges.length; first += READS_AT_ONCE) {
      const group = ranges.slice(first, first + READS_AT_ONCE);
      const read = await Promise.all(group.map(({ generation = '', size }) => bucket.read(generation, size)));
      for (const [i, range] of group.entries()) await this.#addRange(range, read[i]);
    }
  }

  async #copyRanges(path: string, ranges: readonly RangeRef[]): Promise<void> {
    if (this.#bucket && ranges[0]?.generation) return this.#copyUnpacked(this.#bucket, ranges);
    await using file = await open(pathWithin(this.#source.data, path), 'r').catch(ignoreLost);
    for (const { start, end, members } of adjacentRuns(ranges)) {
      const run = file && (await readUpTo(file, start, end - start).catch(ignoreLost));
      for (const range of members)
        await this.#addRange(range, run?.subarray(range.at - start, range.at - start + range.size));
    }
  }
}

function adjacentRuns(sorted: readonly RangeRef[]) {
  const runs: { start: number; end: number; members: RangeRef[] }[] = [];
  for (const range of sorted) {
    const last = runs.at(-1);
    if (last?.end === range.at && last.end - last.start < COPY_CHUNK) {
      last.end += range.size;
      last.members.push(range);
    } else runs.push({ start: range.at, end: range.at + range.size, members: [range] });
  }
  return runs;
}
