/**
 * Copies the content (objects, volume blocks and files of the audit log's Merkle tree) that the database rows
 * of a recovery point or snapshot refer to.
 *
 * A large object or a block gets its own file in the repository, a *copy*. On the server, small objects are
 * byte ranges of shared files (packs). The backup collects them in one *archive of ranges*. A second archive,
 * the *content index*, lists what was copied. `ContentWriter.write` takes these steps:
 *
 * 1. It reads the rows, queues the content that they refer to, and copies each queue when it is full.
 * 2. It copies the remaining small objects, and publishes the archive of ranges.
 * 3. It copies the remaining large objects, and the volumes.
 * 4. It publishes the index. The existence of the index therefore proves that everything else is durable.
 *
 * Two kinds of content are left out without an error. Content is *lost* if it is missing or damaged on the
 * server, and the index then has a `lost` record (losses.ts). Content is *skipped* if it would use the
 * repository's *reserve*, the last free space, which is kept for keys and permissions. The index then counts
 * its bytes by account.
 */

import { open } from 'node:fs/promises';
import { Gmac } from '@lockholm/base/crypto/gcm';
import { listDisks } from '@lockholm/ebs';
import { EngineError } from '@lockholm/keys/engine/protocol/messages';
import { BLOCK_SIZE } from '@lockholm/keys/volume-host/layout';
import { type Bundle, bundleTable } from '@lockholm/platform/audit/tree-rows';
import { BucketError } from '@lockholm/platform/bucket/errors';
import { isCorruption, StoreError } from '@lockholm/platform/database/contract';
import { decodeRow } from '@lockholm/platform/database/row-content';
import { RowError, type Stored } from '@lockholm/platform/database/rows-contract';
import type { FileRef, Table } from '@lockholm/platform/database/table';
import { bucketTable, generationOf } from '@lockholm/s3';
import { FileDamage, ignoreDamage } from '../errors.ts';
import { type Archive, ArchiveWriter, openArchive } from '../repository/archive.ts';
import { COPY_CHUNK, ignoreLost } from '../repository/copies.ts';
import { encryptRowName } from '../repository/encrypted-records.ts';
import { pathWithin, readUpTo } from '../repository/folder-reader.ts';
import type { ContentSummary, CopiedRow } from '../repository/recovery-point.ts';
import { isHole, offsetOf } from '../repository/recovery-point.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import { copyName, rangesName } from '../repository/repository.ts';
import { isRefusedWrite, type Reserve } from '../repository/reserve.ts';
import { blockPath, type Capture, captureTable, Manifest, manifestPath } from '../volumes/capture.ts';
import { IntactRows } from '../volumes/intact-rows.ts';
import { BucketContent } from './bucket-content.ts';
import { createRetrier, type WithRetries } from './retries.ts';
import type { BackupSource } from './source.ts';

/** This many references are sorted together, so that neighbouring ranges share a read. */
const BATCH = 4096;
const COPIES_AT_ONCE = 4;
const READS_AT_ONCE = 16;
/** The summary of an index names this many rows as examples of its losses. */
const MAX_LOST_ROWS = 3;
/** The path in a `lost` record if the row itself is damaged, so that its content is unknown. */
const NO_PATH = '';
/** Stands for the owner of a bucket whose row is damaged or deleted. */
const UNKNOWN_ACCOUNT = 'unknown';
/**
 * A *span* is a run of consecutive records in the archive of ranges. The index records where each span is, so
 * that a restore of one small object reads only its span (../restore/spans.ts). A span ends at this size.
 */
const SPAN_BYTES = 256 * 1024;

/** A piece of content that is queued for copying. */
interface ContentRef {
  readonly ref: FileRef;
  /** The table and id of the row that refers to the content, separated by a space. */
  readonly row: string;
  /** The owner, if the content is an object's. Content without an owner is never skipped. */
  readonly account: string | undefined;
  /** The content's name in the external bucket that stores objects. Undefined if it is in the data folder. */
  readonly generation: string | undefined;
}

/** `lost` means missing or damaged on the server, and `skipped` that the repository has no space. */
type CopyOutcome = 'copied' | 'lost' | 'skipped';

interface RangeRef extends ContentRef {
  readonly at: number;
  readonly size: number;
}

/** A row whose content an earlier index lacks. */
export interface RetriedRow {
  /** The row's name in the `lost` records of that index. */
  readonly name: string;
  readonly table: Table<object>;
  /** The row's current state, or all captures of a disk. It is empty after a deletion. */
  readonly stored: readonly Stored<object>[];
}

/**
 * Runs `ContentWriter.write` with a writer from `create`. If the repository refuses a write, as a full one
 * does, a second writer starts again while `reserve` is paused. That writer skips the content of objects and
 * volumes, so that the index can still be written.
 */
export async function writeContent(
  create: () => ContentWriter,
  rows: () => Iterable<CopiedRow> | AsyncIterable<CopiedRow>,
  reserve: Reserve | undefined,
  retried: readonly RetriedRow[] = [],
): Promise<Archive<ContentSummary>> {
  const writer = create();
  return writer.write(rows(), retried).catch(async (error: unknown) => {
    // Remove the unfinished uploads now. A damaged archive does not reopen the repository, which would remove
    // them.
    if (error instanceof FileDamage) await writer.discard();
    if (reserve === undefined || !isRefusedWrite(error)) throw error;
    reserve.pause();
    await writer.discard();
    return create().write(rows());
  });
}

/** Copies the content of one recovery point or snapshot, and writes its content index. */
export class ContentWriter {
  readonly #repository: RepositoryAccess;
  readonly #source: BackupSource;
  readonly #bucket: BucketContent | undefined;
  readonly #withRetries: WithRetries;
  readonly #index: ArchiveWriter;
  readonly #rangeArchive: ArchiveWriter;
  readonly #queuedFiles: ContentRef[] = [];
  readonly #queuedRanges: RangeRef[] = [];
  readonly #queuedCaptures: Capture[] = [];
  readonly #indexName: string;
  readonly #lostRows = new Set<string>();
  /** The S3 buckets whose rows are damaged, so that their owners are unknown. */
  readonly #damagedBuckets = new Set<string>();
  readonly #reserve: Reserve | undefined;
  /** The bytes that were skipped, by account. Undefined if nothing was skipped. */
  #skippedBytes: Record<string, number> | undefined;
  #diskAccounts: Promise<ReadonlyMap<string, string>> | undefined;
  #lostCount = 0;
  /**
   * The current span, which is not in the index yet. Its ranges are from the pack `path`, and their offsets
   * in the pack ascend from `first` to `last`. `start` is its position in the archive of ranges.
   */
  #span: { readonly path: string; readonly first: number; last: number; readonly start: number } | undefined;

  /**
   * `name` is the name of the content index, and `isOnDemand` is true for an on-demand backup. Without
   * `reserve`, no content is skipped.
   */
  constructor(
    repository: RepositoryAccess,
    source: BackupSource,
    name: string,
    isOnDemand: boolean,
    reserve?: Reserve,
  ) {
    this.#reserve = reserve;
    this.#withRetries = createRetrier(repository, isOnDemand);
    this.#bucket = source.bucket && new BucketContent(source.bucket, repository, this.#withRetries);
    this.#indexName = name;
    this.#repository = repository;
    this.#source = source;
    this.#index = new ArchiveWriter(repository, name);
    this.#rangeArchive = new ArchiveWriter(repository, rangesName(name));
  }

  /**
   * Returns whether all content of a row can be read, and fits into the repository. It keeps the copies of
   * whole files, but writes no archive, and does not wait for a bucket or a host that is down.
   */
  static async canCopy(
    parts: { repository: RepositoryAccess; source: BackupSource; reserve?: Reserve },
    { table, stored }: RetriedRow,
  ): Promise<boolean> {
    // The trial discards its archives, and reports no damage. It runs as an on-demand backup, which does not
    // retry.
    const repository = { ...parts.repository, append: async () => undefined };
    const source = { ...parts.source, report() {} };
    const trial = new ContentWriter(repository, source, '', true, parts.reserve);
    for (const each of stored) await trial.#addContentOf(table, each);
    await trial.#flushRanges();
    await trial.#flushFilesAndCaptures();
    return trial.#lostCount === 0 && trial.#skippedBytes === undefined;
  }

  /** Copies the content of `rows` and of `retried`, and returns the published index. */
  async write(
    rows: Iterable<CopiedRow> | AsyncIterable<CopiedRow>,
    retried: readonly RetriedRow[] = [],
  ): Promise<Archive<ContentSummary>> {
    for (const { table, stored } of retried) for (const each of stored) await this.#addContentOf(table, each);
    for await (const row of rows) {
      await this.#addRow(row);
      if (this.#queuedRanges.length >= BATCH) await this.#flushRanges();
      if (this.#queuedFiles.length >= BATCH) await this.#flushFiles();
    }
    await this.#flushRanges();
    await this.#publishRanges();
    // Small objects can be restored from here on, however long the large ones take.
    await this.#flushFilesAndCaptures();
    const summary = {
      lost: this.#lostCount,
      ...(this.#lostCount > 0 && { lostRows: [...this.#lostRows] }),
      ...(retried.length > 0 && {
        retried: retried.map(({ name }) => encryptRowName(this.#repository, name)),
      }),
      ...this.#skippedSummary(),
    };
    return this.#index.publish(summary, this.#source.authenticator);
  }

  /** Removes the uploads of a `write` that has failed. */
  async discard(): Promise<void> {
    for (const { uploadId } of [this.#index, this.#rangeArchive])
      await this.#repository.removeUnique(uploadId);
  }

  /**
   * Publishes the archive of ranges, unless an interrupted attempt has done so. If that attempt's ranges
   * differ from these, one of the attempts could not copy some. They count as lost, unless an attempt has
   * skipped content.
   */
  async #publishRanges(): Promise<void> {
    await this.#endSpan();
    const { authenticator } = this.#source;
    if (await this.#rangeArchive.publishUnlessTaken(authenticator, this.#skippedSummary())) return;
    const name = rangesName(this.#indexName);
    const earlier = await openArchive<ContentSummary>(this.#repository, name).catch(ignoreDamage);
    this.#skippedBytes = earlier?.summary.skipped ?? this.#skippedBytes;
    if (this.#skippedBytes === undefined) await this.#addLost(name, 'some small objects');
  }

  #skippedSummary(): Pick<ContentSummary, 'skipped'> {
    return this.#skippedBytes ? { skipped: this.#skippedBytes } : {};
  }

  #skip(account: string, bytes: number): void {
    this.#skippedBytes ??= {};
    this.#skippedBytes[account] = (this.#skippedBytes[account] ?? 0) + bytes;
  }

  /**
   * Runs `write` and returns true, unless these `bytes` of an account's content would use the repository's
   * reserve. `path` is set if the content is a whole file, which the repository may have already.
   */
  async #writeIfSpace(
    account: string | undefined,
    bytes: number,
    write: () => Promise<void>,
    path?: string,
  ): Promise<boolean> {
    const run = () => write().then(() => true);
    if (account === undefined || this.#reserve === undefined) return run();
    const isPresent = async () => path !== undefined && this.#hasCopy(path);
    return (await this.#reserve.spend(bytes, run, isPresent)) ?? false;
  }

  async #addRow(raw: CopiedRow): Promise<void> {
    // Record a damaged row as lost. That makes the recovery point incomplete, so pruning keeps the last good
    // copy of the row and of its content.
    if (raw.isDamaged) return this.#addLost(NO_PATH, `${raw.table} ${raw.id}`);
    const table = this.#source.tableNamed(raw.table);
    if (table.files !== 'none') await this.#addContentOf(table, decodeRow<object>(raw));
  }

  /** Queues the content that a row refers to. Only a bundle of the Merkle tree is copied at once. */
  async #addContentOf(table: Table<object>, stored: Stored<object>): Promise<void> {
    if (table.files === 'none') return;
    const row = `${table.name} ${stored.id}`;
    const bucket = table.charges === 'none' ? undefined : table.charges.of(stored)?.bucket;
    const account = bucket && (await this.#ownerOf(bucket));
    for (const ref of table.files.of(stored.value)) {
      if (table.name === captureTable.name) this.#queuedCaptures.push(stored.value as Capture);
      else if (table.name === bundleTable.name) await this.#copyBundle(ref, row, stored.value as Bundle);
      else this.#enqueue(ref, row, account);
      if (!ref.isList) continue;
      for (const part of await this.#addList(table, stored, ref, row)) this.#enqueue(part, row, account);
    }
  }

  /**
   * Reads content that lists further files, such as the parts of a multipart object. Adds the list to the
   * index, and returns its files. A list that cannot be read is recorded as lost.
   */
  async #addList(table: Table<object>, stored: Stored<object>, ref: FileRef, row: string) {
    const read = () => this.#source.listedFiles(table, stored);
    const files = await this.#withRetries(read).catch(ignoreLostList);
    if (files === undefined) await this.#addLost(ref.path, row);
    else {
      const entries = files.map(({ sizes: _sizes, gmac: _gmac, ...file }) => file);
      await this.#index.add(['list', ref.path, offsetOf(ref), entries]);
    }
    return files ?? [];
  }

  /**
   * Returns the account that owns a bucket. It is used only to report whose content was skipped, in
   * summaries that are not encrypted. So the fallback is not the bucket's name.
   */
  async #ownerOf(bucket: string): Promise<string> {
    if (this.#damagedBuckets.has(bucket)) return UNKNOWN_ACCOUNT;
    const stored = await this.#source.rows.get(bucketTable, bucket).catch((error: unknown) => {
      if (!(error instanceof RowError) && !isCorruption(error)) throw error;
      this.#damagedBuckets.add(bucket);
    });
    return stored?.value.account ?? UNKNOWN_ACCOUNT;
  }

  #enqueue(ref: FileRef, row: string, account: string | undefined): void {
    const { range } = ref;
    const generation = this.#bucket && generationOf(ref);
    if (range === 'whole') this.#queuedFiles.push({ ref, row, account, generation });
    else this.#queuedRanges.push({ ref, row, account, generation, at: range.at, size: range.size });
  }

  /**
   * Adds a range to the archive. Damaged bytes are recorded as lost. That stops pruning, so a restore can
   * still use an earlier copy.
   */
  async #addRange(
    { ref: { path, gmac }, row, at, size }: RangeRef,
    bytes: Buffer | undefined,
  ): Promise<void> {
    if (bytes?.length !== size || isHole(bytes)) return this.#addLost(path, row);
    if (new Gmac(gmac).update(bytes).digest() !== gmac) return this.#addLost(path, row);
    const span = this.#span;
    if (span && (span.path !== path || at < span.last || this.#rangeArchive.size - span.start >= SPAN_BYTES))
      await this.#endSpan();
    this.#span ??= { path, first: at, last: at, start: this.#rangeArchive.size };
    this.#span.last = at;
    return this.#rangeArchive.add(['range', path, at], bytes);
  }

  /** Adds the current span to the index. */
  async #endSpan(): Promise<void> {
    if (this.#span === undefined) return;
    const { path, first, last, start } = this.#span;
    this.#span = undefined;
    await this.#index.add(['span', path, first, last, start, this.#rangeArchive.size - start]);
  }

  /** Records in the index that the content at `path`, which `row` refers to, is missing or damaged. */
  #addLost(path: string, row: string): Promise<void> {
    this.#lostCount += 1;
    const isServerFile = path !== NO_PATH && path !== rangesName(this.#indexName);
    if (isServerFile) this.#source.report({ kind: 'content', path, row });
    const storedName = encryptRowName(this.#repository, row);
    if (this.#lostRows.size < MAX_LOST_ROWS) this.#lostRows.add(storedName);
    return this.#index.add(['lost', path, storedName]);
  }

  /**
   * Copies the queued small objects, one pack at a time. The ranges of a pack fit or are skipped together.
   */
  async #flushRanges(): Promise<void> {
    for (const [path, ranges] of Map.groupBy(this.#queuedRanges.splice(0), ({ ref }) => ref.path)) {
      ranges.sort((a, b) => a.at - b.at);
      const bytes = ranges.reduce((sum, { size }) => sum + size, 0);
      if (await this.#writeIfSpace(ranges[0]?.account, bytes, () => this.#copyRanges(path, ranges))) continue;
      for (const { account = '', size } of ranges) this.#skip(account, size);
    }
  }

  async #flushFilesAndCaptures(): Promise<void> {
    await this.#flushFiles();
    for (const capture of this.#queuedCaptures) await this.#copyCapture(capture);
  }

  async #flushFiles(): Promise<void> {
    while (this.#queuedFiles.length > 0) {
      const files = this.#queuedFiles.splice(0, COPIES_AT_ONCE);
      for (const [{ ref, row, account = '' }, outcome] of await this.#copyGroup(files)) {
        if (outcome === 'copied') await this.#index.add(['file', ref.path]);
        else if (outcome === 'lost') await this.#addLost(ref.path, row);
        else this.#skip(account, ref.sizes?.min ?? 0);
      }
    }
  }

  /** Copies files in parallel, and returns their outcomes in the order of `files`. */
  async #copyGroup(files: readonly ContentRef[]): Promise<ReadonlyMap<ContentRef, CopyOutcome>> {
    const copies = files.map(async (file) => [file, await this.#copyFile(file)] as const);
    const outcomes = new Map(await Promise.all(copies));
    const skipped = files.filter((file) => outcomes.get(file) === 'skipped');
    // Retry the skipped files one at a time. The other files of the group claimed space while they were
    // checked, even if the repository had them already.
    if (skipped.length < files.length)
      for (const file of skipped) outcomes.set(file, await this.#copyFile(file));
    return outcomes;
  }

  async #copyFile({ ref, account, generation }: ContentRef): Promise<CopyOutcome> {
    const name = copyName(ref.path);
    let isCopied = false;
    const copy = async () => {
      isCopied = await (this.#bucket && generation
        ? this.#bucket.copy(name, generation, ref)
        : this.#repository.copy(name, { ...ref, path: pathWithin(this.#source.data, ref.path) }));
    };
    if (await this.#writeIfSpace(account, ref.sizes?.max ?? 0, copy, ref.path))
      return isCopied ? 'copied' : 'lost';
    return (await this.#hasCopy(ref.path)) ? 'copied' : 'skipped';
  }

  /** Whether the repository has a copy of the file already. Such a file needs no space. */
  #hasCopy(path: string): Promise<boolean> {
    return this.#repository.copy(copyName(path), null);
  }

  /**
   * Copies a bundle, a file with hashes of the audit log's Merkle tree. An old log has gigabytes of bundles,
   * so the repository's process reads and checks their files itself. Only a damaged bundle, which must be
   * rebuilt, or one in the nodes' database passes through this process.
   */
  async #copyBundle(ref: FileRef, row: string, bundle: Bundle): Promise<void> {
    const { data, deployment, tiles } = this.#source;
    const file = { ...ref, path: pathWithin(data, ref.path) };
    if (deployment.hasTileFiles && (await this.#repository.copy(copyName(ref.path), file)))
      return this.#index.add(['file', ref.path]);
    return this.#copyFrom(ref.path, row, () => tiles.readBundle(bundle));
  }

  /** Copies content that `read` returns. Calls `read` only if the repository lacks the content. */
  async #copyFrom(path: string, row: string, read: () => Promise<Uint8Array | undefined>): Promise<void> {
    const isCopied =
      (await this.#hasCopy(path)) ||
      (await this.#repository.copy(copyName(path), (await this.#withRetries(read)) ?? null));
    await (isCopied ? this.#index.add(['file', path]) : this.#addLost(path, row));
  }

  /**
   * Copies a capture, the frozen image of a volume: first its manifest, which lists the hashes of its blocks,
   * and then the blocks. Blocks are named by their hashes, so each is copied once, however many captures have
   * it.
   */
  async #copyCapture(capture: Capture): Promise<void> {
    const { captures } = this.#source;
    const path = manifestPath(capture.id);
    // Try the repository first, so that a capture which is already there does not need the host.
    const manifest =
      (await Manifest.readFromRepository(this.#repository, capture)) ??
      (await this.#withRetries(() => captures.readManifest(capture)));
    if (manifest === undefined) return this.#addLost(path, capture.disk);
    await this.#copyFrom(path, capture.disk, async () => manifest.bytes);
    const account = (await this.#accountsOfDisks()).get(capture.disk) ?? capture.disk;
    for (const entry of manifest) {
      const [, hash] = entry;
      const block = blockPath(hash);
      const copy = () => this.#copyFrom(block, capture.disk, () => captures.readBlock(capture, entry));
      if (await this.#writeIfSpace(account, BLOCK_SIZE, copy, block)) continue;
      if (await this.#hasCopy(block)) await this.#index.add(['file', block]);
      else this.#skip(account, BLOCK_SIZE);
    }
  }

  #accountsOfDisks(): Promise<ReadonlyMap<string, string>> {
    this.#diskAccounts ??= listDisks(new IntactRows(this.#source.rows)).then(
      (disks) => new Map(disks.map(({ id, account }) => [id, account])),
    );
    return this.#diskAccounts;
  }

  /**
   * Copies small objects from the bucket. They are stored as ranges of their packs, so that the backup can
   * also be restored into a folder.
   */
  async #copyRangesFromBucket(bucket: BucketContent, ranges: readonly RangeRef[]): Promise<void> {
    for (let first = 0; first < ranges.length; first += READS_AT_ONCE) {
      const group = ranges.slice(first, first + READS_AT_ONCE);
      const read = await Promise.all(group.map(({ generation = '', size }) => bucket.read(generation, size)));
      for (const [i, range] of group.entries()) await this.#addRange(range, read[i]);
    }
  }

  /** Adds ranges of the pack `path` to the archive of ranges. They MUST be sorted by offset. */
  async #copyRanges(path: string, ranges: readonly RangeRef[]): Promise<void> {
    if (this.#bucket && ranges[0]?.generation) return this.#copyRangesFromBucket(this.#bucket, ranges);
    await using file = await open(pathWithin(this.#source.data, path), 'r').catch(ignoreLost);
    for (const { start, end, members } of adjacentRuns(ranges)) {
      const run = file && (await readUpTo(file, start, end - start).catch(ignoreLost));
      for (const range of members)
        await this.#addRange(range, run?.subarray(range.at - start, range.at - start + range.size));
    }
  }
}

/**
 * A handler for `catch` that returns undefined if a list of files is gone or damaged. It rethrows temporary
 * failures, so that the copy is retried.
 */
function ignoreLostList(error: unknown): undefined {
  if (error instanceof EngineError || error instanceof StoreError || error instanceof BucketError)
    throw error;
  if ((error as NodeJS.ErrnoException).syscall !== undefined) ignoreLost(error as NodeJS.ErrnoException);
}

/** Groups ranges that follow each other without a gap, so that each group takes one read. */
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
