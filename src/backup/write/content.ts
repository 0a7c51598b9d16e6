/**
 * Copies the content (objects, volume blocks and files of the audit log's Merkle tree) that the database rows
 * of a recovery point or snapshot refer to.
 *
 * Each large file gets its own copy in the repository. Small objects are byte ranges of shared files (packs),
 * and are collected in one archive of ranges. A second archive, the content index, lists what was copied and
 * what was lost. The *reserve* is the repository's last free space, which is kept for keys and permissions.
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
const MAX_LOST_ROWS = 3;
/**
 * The maximum size of a span, a run of ranges whose position the index records. A restore of one small object
 * reads one span (../restore/spans.ts).
 */
const SPAN_BYTES = 256 * 1024;

interface ContentRef {
  readonly ref: FileRef;
  readonly row: string;
  /** The owner, if the content is an object's. Other content may use the reserve. */
  readonly account: string | undefined;
  /** The content's name in the bucket. It is undefined if the content is in the data folder. */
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

/** Like `ContentWriter.write`. If the repository refuses a write, it writes an index that skips content. */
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
  readonly #archive: ArchiveWriter;
  readonly #files: ContentRef[] = [];
  readonly #ranges: RangeRef[] = [];
  readonly #captures: Capture[] = [];
  readonly #name: string;
  readonly #lostRows = new Set<string>();
  readonly #damagedBuckets = new Set<string>();
  readonly #reserve: Reserve | undefined;
  #skipped: Record<string, number> | undefined;
  #diskAccounts: Promise<ReadonlyMap<string, string>> | undefined;
  #lost = 0;
  /**
   * The current span: the latest ranges of the archive, which are from one file and in order. It is not in
   * the index yet.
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
    this.#name = name;
    this.#repository = repository;
    this.#source = source;
    this.#index = new ArchiveWriter(repository, name);
    this.#archive = new ArchiveWriter(repository, rangesName(name));
  }

  /**
   * Returns whether all content of a row can be read, and fits into the repository. It keeps the copies of
   * whole files, but writes no archive, and does not wait for a bucket or a host that is down.
   */
  static async canCopy(
    parts: { repository: RepositoryAccess; source: BackupSource; reserve?: Reserve },
    { table, stored }: RetriedRow,
  ): Promise<boolean> {
    const repository = { ...parts.repository, append: async () => undefined };
    const trial = new ContentWriter(repository, { ...parts.source, report() {} }, '', true, parts.reserve);
    for (const each of stored) await trial.#addStored(table, each);
    await trial.#flushRanges();
    await trial.#flushLarge();
    return trial.#lost === 0 && trial.#skipped === undefined;
  }

  /**
   * Copies the content of the rows. The index is published last, so its existence proves that the rest is
   * durable.
   */
  async write(
    rows: Iterable<CopiedRow> | AsyncIterable<CopiedRow>,
    retried: readonly RetriedRow[] = [],
  ): Promise<Archive<ContentSummary>> {
    for (const { table, stored } of retried) for (const each of stored) await this.#addStored(table, each);
    for await (const row of rows) {
      await this.#addRow(row);
      if (this.#ranges.length >= BATCH) await this.#flushRanges();
      if (this.#files.length >= BATCH) await this.#flushFiles();
    }
    await this.#flushRanges();
    await this.#endSpan();
    const { authenticator } = this.#source;
    // An interrupted attempt may have published the ranges already. If its ranges differ from this attempt's,
    // one of the attempts could not read some, so report a loss.
    if (!(await this.#archive.publishUnlessTaken(authenticator, this.#skippedFacts()))) {
      const name = rangesName(this.#name);
      const earlier = await openArchive<ContentSummary>(this.#repository, name).catch(ignoreDamage);
      this.#skipped = earlier?.summary.skipped ?? this.#skipped;
      if (this.#skipped === undefined) await this.#addLost(name, 'some small objects');
    }
    // Small objects can be restored from here on, however long the large ones take.
    await this.#flushLarge();
    const summary = {
      lost: this.#lost,
      ...(this.#lost > 0 && { lostRows: [...this.#lostRows] }),
      ...(retried.length > 0 && { retried: retried.map(({ name }) => name) }),
      ...this.#skippedFacts(),
    };
    return this.#index.publish(summary, authenticator);
  }

  /** Removes the uploads of a `write` that has failed. */
  async discard(): Promise<void> {
    for (const { uploadId } of [this.#index, this.#archive]) await this.#repository.removeUnique(uploadId);
  }

  #skippedFacts(): Pick<ContentSummary, 'skipped'> {
    return this.#skipped ? { skipped: this.#skipped } : {};
  }

  #skip(account: string, bytes: number): void {
    this.#skipped ??= {};
    this.#skipped[account] = (this.#skipped[account] ?? 0) + bytes;
  }

  /**
   * Runs `write` and returns true, unless these `bytes` of an account's content would use the repository's
   * reserve.
   */
  async #ifSpace(account: string | undefined, bytes: number, write: () => Promise<void>): Promise<boolean> {
    const run = () => write().then(() => true);
    if (account === undefined || this.#reserve === undefined) return run();
    return (await this.#reserve.spend(bytes, run)) ?? false;
  }

  async #addRow(raw: CopiedRow): Promise<void> {
    // Record a damaged row as lost. That makes the recovery point incomplete, so pruning keeps the last good
    // copy of the row and of its content.
    if (raw.isDamaged) return this.#addLost('', `${raw.table} ${raw.id}`);
    const table = this.#source.tableNamed(raw.table);
    if (table.files !== 'none') await this.#addStored(table, decodeRow<object>(raw));
  }

  async #addStored(table: Table<object>, stored: Stored<object>): Promise<void> {
    if (table.files === 'none') return;
    const row = `${table.name} ${stored.id}`;
    const bucket = table.charges === 'none' ? undefined : table.charges.of(stored)?.bucket;
    const account = bucket && (await this.#ownerOf(bucket));
    for (const ref of table.files.of(stored.value)) {
      if (table.name === captureTable.name) this.#captures.push(stored.value as Capture);
      else if (table.name === bundleTable.name) await this.#copyBundle(ref, row, stored.value as Bundle);
      else this.#addRef(ref, row, account);
      if (!ref.isList) continue;
      const list = () => this.#source.listedFiles(table, stored);
      const listed = await this.#withRetries(list).catch((error: unknown) => {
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
      for (const each of listed ?? []) this.#addRef(each, row, account);
    }
  }

  /**
   * Returns the account that owns a bucket. It is used only to report whose content was skipped, so the
   * bucket's name is the fallback.
   */
  async #ownerOf(bucket: string): Promise<string> {
    if (this.#damagedBuckets.has(bucket)) return bucket;
    const stored = await this.#source.rows.get(bucketTable, bucket).catch((error: unknown) => {
      if (!(error instanceof RowError) && !isCorruption(error)) throw error;
      this.#damagedBuckets.add(bucket);
    });
    return stored?.value.account ?? bucket;
  }

  #addRef(ref: FileRef, row: string, account: string | undefined): void {
    const { range } = ref;
    const generation = this.#bucket && generationOf(ref);
    if (range === 'whole') this.#files.push({ ref, row, account, generation });
    else this.#ranges.push({ ref, row, account, generation, at: range.at, size: range.size });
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
    if (span && (span.path !== path || at < span.last || this.#archive.size - span.start >= SPAN_BYTES))
      await this.#endSpan();
    this.#span ??= { path, first: at, last: at, start: this.#archive.size };
    this.#span.last = at;
    return this.#archive.add(['range', path, at], bytes);
  }

  async #endSpan(): Promise<void> {
    if (this.#span === undefined) return;
    const { path, first, last, start } = this.#span;
    this.#span = undefined;
    await this.#index.add(['span', path, first, last, start, this.#archive.size - start]);
  }

  #addLost(path: string, row: string): Promise<void> {
    this.#lost += 1;
    if (path !== '' && path !== rangesName(this.#name)) this.#source.report({ kind: 'content', path, row });
    if (this.#lostRows.size < MAX_LOST_ROWS) this.#lostRows.add(row);
    return this.#index.add(['lost', path, row]);
  }

  async #flushRanges(): Promise<void> {
    for (const [path, ranges] of Map.groupBy(this.#ranges.splice(0), ({ ref }) => ref.path)) {
      ranges.sort((a, b) => a.at - b.at);
      const bytes = ranges.reduce((sum, { size }) => sum + size, 0);
      if (await this.#ifSpace(ranges[0]?.account, bytes, () => this.#copyRanges(path, ranges))) continue;
      for (const { account = '', size } of ranges) this.#skip(account, size);
    }
  }

  async #flushLarge(): Promise<void> {
    await this.#flushFiles();
    for (const capture of this.#captures) await this.#copyCapture(capture);
  }

  async #flushFiles(): Promise<void> {
    while (this.#files.length > 0) {
      const files = this.#files.splice(0, COPIES_AT_ONCE);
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
    const hasSpace = await this.#ifSpace(account, ref.sizes?.max ?? 0, async () => {
      isCopied = await (this.#bucket && generation
        ? this.#bucket.copy(name, generation, ref)
        : this.#repository.copy(name, { ...ref, path: pathWithin(this.#source.data, ref.path) }));
    });
    if (hasSpace) return isCopied ? 'copied' : 'lost';
    return (await this.#repository.copy(name, null)) ? 'copied' : 'skipped';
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
      (await this.#repository.copy(copyName(path), null)) ||
      (await this.#repository.copy(copyName(path), (await this.#withRetries(read)) ?? null));
    await (isCopied ? this.#index.add(['file', path]) : this.#addLost(path, row));
  }

  /**
   * Copies a capture, the frozen image of a volume. Blocks are named by their hashes, so each is copied once,
   * however many captures have it.
   */
  async #copyCapture(capture: Capture): Promise<void> {
    const repository = this.#repository;
    const { captures } = this.#source;
    const path = manifestPath(capture.id);
    // Try the repository first, so that a capture which is already there does not need the host.
    const manifest =
      (await Manifest.readFromRepository(repository, capture)) ??
      (await this.#withRetries(() => captures.readManifest(capture)));
    if (manifest === undefined) return this.#addLost(path, capture.disk);
    await this.#copyFrom(path, capture.disk, async () => manifest.bytes);
    const account = (await this.#accountsOfDisks()).get(capture.disk) ?? capture.disk;
    for (const entry of manifest) {
      const block = blockPath(entry[1]);
      const copy = () => this.#copyFrom(block, capture.disk, () => captures.readBlock(capture, entry));
      if (await this.#ifSpace(account, BLOCK_SIZE, copy)) continue;
      if (await repository.copy(copyName(block), null)) await this.#index.add(['file', block]);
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
