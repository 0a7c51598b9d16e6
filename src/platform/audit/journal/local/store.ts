/**
 * Stores the audit log in the data folder of a single server:
 * docs/internals/formats/journal-local.md.
 *
 * A batch of new events waits in one of two places until *numbering* gives the events their indexes. If its
 * call changes the database, the batch is a row in SQLite, written in the same transaction. Otherwise it is
 * in the *spool*, a write-ahead file. Both get their ids from one counter, so numbering can merge them in the
 * order in which they were sent. An attacker with write access to the database can choose ids too, so the ids
 * that this store returns also encode which place a batch is in.
 *
 * `extend` appends the numbered events as *blocks* to a *segment* file. It then replaces the *head* file,
 * which records the log's extent. That replacement is the commit point. The batches are deleted afterwards.
 * If the server crashes in between, numbering finds them again, and drops them as duplicates.
 *
 * The head is not in SQLite, so that a rollback of the database does not also roll back the audit log.
 */

import { appendFile, mkdir, readdir, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceFileDurably, syncFolder } from '@lockholm/base/files/durable-file';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { assertDefined } from '@lockholm/base/ids';
import { MIB } from '@lockholm/base/lru-cache';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import type { LogBatch } from '../../../database/contract.ts';
import type { SqliteStore } from '../../../database/sqlite/store.ts';
import type { Head } from '../format.ts';
import {
  BATCH_PAGE_BYTES,
  type BatchRange,
  type BlockSource,
  type HeaderRow,
  type HeadRow,
  type JournalReadSnapshot,
  type JournalStore,
  type NewBlock,
  type StoreExtension,
  type WaitingBatch,
} from '../store.ts';
import { type BatchTable, CommittedBatches } from './commits.ts';
import { encodeFrame, findFrames, toBase64 } from './frames.ts';
import { endOf, SegmentFiles, segmentsIn } from './segments.ts';
import { byId, Spool } from './spool.ts';

const SEGMENT_BYTES = 256 * MIB;
/** The most blocks in a segment. It bounds the segment's list of blocks, which is kept in memory. */
const SEGMENT_BLOCKS = 8192;
/**
 * A batch in SQLite whose id is this far ahead of the spool's is forged, and must not exhaust the counter.
 */
const MAX_LEAD = 2n ** 32n;
/** The size limit of the file that keeps forged batches as evidence. */
const EVIDENCE_BYTES = 64 * MIB;

/**
 * The content of the head file. `spooled` is the id of the last batch of the spool that the head includes.
 */
export interface HeadFile extends HeadRow {
  readonly head: Head;
  readonly spooled: bigint;
}

const headPath = (folder: string): string => join(folder, 'head');

/** Returns the unverified head, or undefined if there is none. Rejects with JournalError if it is damaged. */
export async function readHeadFile(folder: string, files: Pick<BlockSource, 'damaged'>) {
  const bytes = await readFile(headPath(folder)).catch(ignoreMissing);
  if (bytes === undefined) return undefined;
  const [frame] = findFrames<{ mac: string; spooled: string }>(bytes);
  if (frame === undefined) throw files.damaged('its head does not match its checksum');
  const { meta, data: content } = frame;
  return headFile({ content, mac: Buffer.from(meta.mac, 'base64') }, BigInt(meta.spooled));
}

const headFile = ({ content, mac }: HeadRow, spooled: bigint): HeadFile => ({
  content,
  mac,
  spooled,
  head: JSON.parse(content.toString()),
});

const rangeOf = (ids: readonly bigint[]): { readonly waiting?: BatchRange } =>
  ids.length === 0
    ? {}
    : { waiting: [ids.reduce((a, b) => (a < b ? a : b)), ids.reduce((a, b) => (a > b ? a : b))] };

/** The lowest bit of an id outside this store is 1 for a commit, and 0 for the spool. */
const ofCommit = (id: bigint): bigint => 2n * id + 1n;
const ofSpool = (id: bigint): bigint => 2n * id;
const idsWith = (bit: bigint, ids: readonly bigint[]) =>
  ids.filter((id) => (id & 1n) === bit).map((id) => id >> 1n);

const merge = (committed: readonly WaitingBatch[], spooled: readonly WaitingBatch[]): WaitingBatch[] =>
  [
    ...committed.map((batch) => ({ ...batch, id: ofCommit(batch.id) })),
    ...spooled.map((batch) => ({ ...batch, id: ofSpool(batch.id) })),
  ].sort(byId);

type Database = BatchTable & Pick<SqliteStore, 'readSnapshot'>;

/**
 * Opens the store in `folder`. A segment is closed when its events have `segmentBytes` before compression.
 * Rejects with JournalError `corrupt` if its head is damaged. The caller MUST hold the data folder's lock.
 */
export async function openLocalStore(
  folder: string,
  database: Database,
  segmentBytes = SEGMENT_BYTES,
): Promise<JournalStore> {
  await mkdir(folder, { recursive: true, mode: 0o700 });
  const store = new LocalStore(folder, database, segmentBytes);
  await store.open();
  return store;
}

class LocalStore implements JournalStore {
  readonly compressesBatches = false;
  isSegmentFull = false;
  readonly damagedAtOpen: number[] = [];
  readonly #folder: string;
  readonly #database: Database;
  readonly #segmentBytes: number;
  readonly #files: SegmentFiles;
  readonly #committed: CommittedBatches;
  readonly #writes = new TaskQueue();
  #opened: Spool | undefined;
  #head: HeadFile | undefined;
  #lastId = 0n;
  /** Whether an extension may have left files that the head does not include. */
  #isDirty = true;

  constructor(folder: string, database: Database, segmentBytes: number) {
    [this.#folder, this.#database, this.#segmentBytes] = [folder, database, segmentBytes];
    this.#committed = new CommittedBatches(database);
    this.#files = new SegmentFiles(folder, () => this.#head?.head ?? { segment: 0, size: 0 }, true);
  }

  async open(): Promise<void> {
    this.#head = await readHeadFile(this.#folder, this);
    const names = await readdir(this.#folder);
    await this.#checkSegments(segmentsIn(names));
    for (const name of names) if (name.endsWith('.new')) await rm(join(this.#folder, name));
    // A crashed server may have left a head that is not durable yet. Sync it before the spool drops the
    // batches that it includes.
    await syncFolder(this.#folder);
    const spooled = this.#head?.spooled ?? 0n;
    const committed = await this.#committed.ids();
    this.#opened = await Spool.open(this.#folder, spooled);
    this.#lastId = this.#spool.waiting.at(-1)?.id ?? spooled;
    const limit = this.#lastId + MAX_LEAD;
    for (const id of committed) if (id > this.#lastId && id < limit) this.#lastId = id;
  }

  readonly segments: BlockSource['segments'] = () => this.#files.segments();
  readonly blocksFrom: BlockSource['blocksFrom'] = (segment, index) => this.#files.blocksFrom(segment, index);
  readonly blocksAt: BlockSource['blocksAt'] = (...args) => this.#files.blocksAt(...args);
  readonly headerAt: BlockSource['headerAt'] = (...args) => this.#files.headerAt(...args);
  readonly findBlocks: BlockSource['findBlocks'] = (...args) => this.#files.findBlocks(...args);
  readonly damaged: BlockSource['damaged'] = (...args) => this.#files.damaged(...args);

  async readHead() {
    const committed = (await this.#committed.ids()).map(ofCommit);
    return (
      this.#head && {
        ...this.#head,
        ...rangeOf([...committed, ...this.#spool.waiting.map(({ id }) => ofSpool(id))]),
      }
    );
  }

  /**
   * Lists both places in one event loop turn. Otherwise a batch could overtake one that was acknowledged
   * before it was sent.
   */
  async readBatches([, newest]: BatchRange) {
    const ids = await this.#committed.ids();
    const spooled = [...this.#spool.waiting];
    const { batches, next } = await this.#committed.read(ids.filter((id) => ofCommit(id) <= newest));
    const last = next === undefined ? newest : ofCommit(next) - 1n;
    let bytes = 0;
    return merge(batches, spooled).filter(({ id, data }) => {
      bytes += data.length;
      return id <= last && bytes - data.length < Math.min(BATCH_PAGE_BYTES, this.#segmentBytes);
    });
  }

  createHead(head: HeadRow): Promise<void> {
    return this.#writes.run(async () => {
      if (this.#head === undefined) this.#head = await this.#writeHead(headFile(head, 0n));
    });
  }

  /**
   * Appends to the spool. The `fence` argument, which stops outdated nodes, is not needed, because only one
   * server uses the folder.
   */
  append(batch: LogBatch): Promise<void> {
    return this.#spool.append(++this.#lastId, batch);
  }

  commit<T>({ data, mac }: LogBatch, send: (batch: LogBatch) => Promise<T>): Promise<T> {
    return this.#committed.commit({ data, mac, id: ++this.#lastId }, send);
  }

  extend({ oldMac, head, segment, blocks, taken, refused }: StoreExtension): Promise<boolean> {
    return this.#writes.run(async () => {
      const before = assertDefined(this.#head, 'head of the audit log');
      if (Buffer.compare(oldMac, before.mac) !== 0) return false;
      if (this.#isDirty) await this.#rollBack(before);
      this.#isDirty = true;
      await this.#keepEvidence(refused);
      const publish = blocks.length > 0 ? await this.#files.append(segment, blocks) : undefined;
      const spooled = idsWith(0n, taken).at(-1) ?? before.spooled;
      this.#head = await this.#writeHead(headFile(head, spooled));
      this.#isDirty = false;
      publish?.();
      this.#spool.release(spooled);
      this.#committed.drop(idsWith(1n, taken));
      // Loading a segment that has just been closed writes its index.
      if (segment !== before.head.segment) await this.#files.places(before.head.segment);
      await this.#measure(segment);
      return true;
    });
  }

  async headersAfter(segment: number, after: number, limit: number) {
    const places = (await this.#files.places(segment)).filter(({ first }) => first > after);
    return places.slice(0, limit).map((place) => this.#files.headerOf(place));
  }

  replaceMacs(segment: number, blocks: readonly Pick<HeaderRow, 'first' | 'mac'>[]): Promise<void> {
    return this.#writes.run(() => this.#files.replaceMacs(segment, blocks));
  }

  watchDamage(listener: (index: number) => void): void {
    this.#files.onCut = listener;
  }

  inspectBlocks(segment: number, index: number) {
    return this.#files.inspect(segment, index);
  }

  replaceBlock(segment: number, block: NewBlock): Promise<void> {
    return this.#writes.run(() => this.#files.replace(segment, block));
  }

  dropSegment(segment: number): Promise<void> {
    return this.#files.remove(segment);
  }

  /**
   * Opens a read snapshot. SQLite's snapshot has exactly the commits and deletions that were sent before this
   * event loop turn, so it matches the current head.
   */
  async readSnapshot(): Promise<JournalReadSnapshot> {
    const head = this.#head;
    const spooled = [...this.#spool.waiting];
    const rows = await this.#database.readSnapshot();
    const batches = merge(rows.batches, spooled);
    const { segments, blocksFrom, blocksAt, headerAt, findBlocks, damaged } = this;
    return {
      rows,
      journal: {
        segments,
        blocksFrom,
        blocksAt,
        headerAt,
        findBlocks,
        damaged,
        readHead: async () => head && { ...head, ...rangeOf(batches.map(({ id }) => id)) },
        readBatches: async ([oldest]) => batches.filter(({ id }) => id >= oldest),
      },
    };
  }

  close(): Promise<void> {
    return this.#writes.run(() => this.#spool.close());
  }

  get #spool(): Spool {
    return assertDefined(this.#opened, 'spool');
  }

  /** Throws unless the head fits the segments. Notes a missing first segment, and damage in the last one. */
  async #checkSegments(segments: readonly number[]): Promise<void> {
    if (this.#head === undefined) {
      if (segments.length > 0) throw this.damaged('its head is missing');
      return;
    }
    const { first, segment, size } = this.#head.head;
    // An unfinished extension may have started one new segment, at the index `size`.
    if (segments.some((each) => each > segment && each !== size))
      throw this.damaged('its head is older than its segments');
    if (size === first) return;
    if (first < segment && !segments.includes(first)) this.damagedAtOpen.push(first);
    for (const index of await this.#findGaps(segment)) this.damagedAtOpen.push(index);
    await this.#measure(segment);
  }

  /** Returns the first index of each run of entries that the last segment lacks. */
  async #findGaps(segment: number): Promise<readonly number[]> {
    const places = await this.#files.places(segment);
    const size = this.#head?.head.size ?? 0;
    return [segment, ...places.map(endOf)].filter((next, i) => next !== (places[i]?.first ?? size));
  }

  /**
   * Updates `isSegmentFull`. A damaged segment counts as full, because new blocks could overwrite what its
   * repair needs.
   */
  async #measure(segment: number): Promise<void> {
    const places = await this.#files.places(segment);
    const bytes = places.reduce((sum, place) => sum + place.bytes, 0);
    const isDamaged = this.damagedAtOpen.some((index) => index >= segment);
    this.isSegmentFull = isDamaged || bytes >= this.#segmentBytes || places.length >= SEGMENT_BLOCKS;
  }

  /**
   * Removes the blocks of an unfinished extension. That may also have replaced the head file, so the head is
   * restored first.
   */
  async #rollBack(head: HeadFile): Promise<void> {
    await this.#writeHead(head);
    const { segment, size } = head.head;
    await this.#files.remove(size);
    if (this.damagedAtOpen.some((index) => index >= segment)) await this.#files.cutAfter(segment, size);
    else if (size > segment) await this.#files.append(segment, []);
  }

  async #writeHead(head: HeadFile): Promise<HeadFile> {
    const meta = { mac: toBase64(head.mac), spooled: String(head.spooled) };
    await replaceFileDurably(headPath(this.#folder), encodeFrame(meta, head.content), 0o600);
    return head;
  }

  async #keepEvidence(refused: readonly bigint[]): Promise<void> {
    if (refused.length === 0) return;
    const path = join(this.#folder, 'refused');
    if (((await stat(path).catch(ignoreMissing))?.size ?? 0) >= EVIDENCE_BYTES) return;
    const { batches } = await this.#committed.read(idsWith(1n, refused));
    const frames = merge(batches, this.#spool.waiting)
      .filter(({ id }) => refused.includes(id))
      .map(({ id, data, mac }) => encodeFrame({ id: String(id >> 1n), mac: toBase64(mac) }, data));
    await appendFile(path, Buffer.concat(frames), { mode: 0o600, flush: true });
  }
}
