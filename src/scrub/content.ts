/**
 * Checks the content of S3 objects against the checksums in their rows, and repairs damaged content from the
 * backup. Neither needs a key. Stored content never changes, so any bytes that match the checksum are
 * correct.
 *
 * This is part of the *scrub*, the background task that finds and repairs damage. A *suspect* is an item that
 * appears damaged, and a *generation* is the unique id of a piece of content.
 */

import { basename } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { BackupCopies } from '@lockholm/backup/readers';
import { Gmac } from '@lockholm/base/crypto/gcm';
import { isMissingFile } from '@lockholm/base/files/missing-files';
import { PARTITIONS, SpillFile } from '@lockholm/base/files/spill-file';
import { assertDefined } from '@lockholm/base/ids';
import { MIB } from '@lockholm/base/lru-cache';
import { isDamaged } from '@lockholm/platform/database/damage';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import type { FileRef, Table } from '@lockholm/platform/database/table';
import {
  AlteredObject,
  type ContentStore,
  contentTables,
  describeContent,
  generationOf,
  MissingObject,
  partTable,
  placeAfterMove,
} from '@lockholm/s3';
import {
  BATCH,
  type Check,
  type ContentSuspect,
  type Damage,
  inBatches,
  isOutage,
  type Step,
  type Suspect,
} from './contract.ts';

const PAGE = 100;
/**
 * The tables whose rows own content, in the order in which they are checked. A row can move to a later table
 * during a pass: a completed part becomes an object, and an overwritten object becomes a version.
 */
const TABLES: readonly Table<object>[] = [partTable, ...contentTables];

export interface ContentParts {
  readonly rows: Pick<Rows, 'getTogether' | 'scanPastDamage'>;
  readonly content: Pick<ContentStore, 'locate' | 'rewrite' | 'list' | 'leaveToSweep'>;
  /** Returns the files of the parts of a multipart object. */
  readonly listedFiles: (table: Table<object>, row: Stored<object>) => Promise<readonly FileRef[]>;
  /** Rejects if the disk does not have this many bytes free. */
  readonly requireSpace: (bytes: number) => Promise<void>;
  readonly copies: Pick<BackupCopies, 'readRanges' | 'readFile'> | undefined;
  readonly everyMs: () => number;
  /** The folder for a temporary file. */
  readonly scratch: string;
}

/**
 * The cursor of the content check: the row that it has reached, and how many of that row's files are done.
 */
type Position = readonly [table: string, id: string, files: number];

interface OwnedFile {
  readonly suspect: ContentSuspect;
  /**
   * Undefined if this entry stands for all parts of a multipart object, because its list of parts cannot be
   * read.
   */
  readonly ref: FileRef | undefined;
  readonly position: Position;
}

type ListContent = NonNullable<ContentStore['list']>;

/** A file that the bucket's listing must have: the suspect to report otherwise, and its size in bytes. */
type ExpectedFile = readonly [suspect: ContentSuspect, sizes: { readonly min: number; readonly max: number }];

const nameOf = (ref: FileRef) => ({
  generation: assertDefined(generationOf(ref), 'generation'),
  place: ref.range === 'whole' ? undefined : { ...ref.range, pack: basename(ref.path) },
});

const sizesOf = ({ range, sizes }: FileRef) =>
  range === 'whole' ? assertDefined(sizes, 'sizes of an object') : { min: range.size, max: range.size };

/** Returns the file that a row names directly. For a multipart object, that is its list of parts. */
const ownFile = ({ files }: Table<object>, { value }: Stored<object>): FileRef | undefined =>
  files === 'none' ? undefined : files.of(value)[0];

/**
 * Returns the check that reads every byte of every object. If the content is in a bucket, the reads count
 * against the scrub's monthly budget of bytes, and a scan that exhausts the budget resumes in the next month.
 */
export const contentCheck = (parts: ContentParts): Check => ({
  name: 'objects',
  everyMs: parts.everyMs,
  isMetered: parts.content.list !== undefined,
  walk: (cursor) => inBatches(readFiles(parts, cursor === undefined ? undefined : JSON.parse(cursor))),
});

async function* readFiles(parts: ContentParts, start: Position | undefined): AsyncGenerator<Step> {
  const buffer = Buffer.allocUnsafeSlow(MIB);
  for await (const { suspect, ref, position } of filesAfter(parts, start)) {
    let isIntact = false;
    try {
      isIntact = ref !== undefined && (yield* verify(parts, ref, buffer));
    } catch (error) {
      ignoreUnlessOutage(error);
    }
    const step = { cursor: JSON.stringify(position), items: 1 };
    yield isIntact ? step : { ...step, suspects: [suspect], isUrgent: ref?.isList === true };
  }
}

/**
 * Returns the check that compares the names and sizes in a bucket's listing with the rows. It costs only one
 * request per 1,000 objects.
 *
 * The listing and the rows are sorted differently, so the rows are first partitioned into a temporary file,
 * by the first two digits of their generations. After a restart, the check reads all rows again, but lists
 * only the remaining partitions.
 */
export const listingCheck = (parts: ContentParts, list: ListContent): Check => ({
  name: 'listing of objects',
  everyMs: parts.everyMs,
  async *walk(cursor = '0'): AsyncGenerator<Step> {
    const firstPartition = Number(cursor);
    await using expected = new SpillFile(parts.scratch);
    yield* partitionFiles(parts, expected, firstPartition);
    for (let partition = firstPartition; partition < PARTITIONS; partition++) {
      const lines = await expected.read(partition);
      if (lines.size > 0) yield* comparePartition(list, partition, lines);
    }
  },
});

/**
 * Writes the files of all rows to `expected`, except those before `firstPartition`. A multipart object whose
 * list of parts cannot be read becomes a suspect at once.
 */
async function* partitionFiles(
  parts: ContentParts,
  expected: SpillFile,
  firstPartition: number,
): AsyncGenerator<Step> {
  for await (const { suspect, ref } of filesAfter(parts, undefined)) {
    const partition = Number.parseInt(suspect.generation.slice(0, 2), 16);
    if (ref && partition >= firstPartition) {
      const file: ExpectedFile = [suspect, sizesOf(ref)];
      expected.add(JSON.stringify(file), partition);
    }
    await expected.flushIfFull();
    yield { suspects: ref ? [] : [suspect] };
  }
}

/**
 * Lists one partition of the bucket, and reports the files that are missing or have a wrong size. Each of
 * `lines` is an `ExpectedFile` in JSON.
 */
async function* comparePartition(
  list: ListContent,
  partition: number,
  lines: ReadonlySet<string>,
): AsyncGenerator<Step> {
  const listedSizes = new Map<string, number>();
  for await (const { generation, size } of list(partition.toString(16).padStart(2, '0'))) {
    listedSizes.set(generation, size);
    yield {};
  }
  const suspects: Suspect[] = [];
  for (const line of lines) {
    const [suspect, { min, max }]: ExpectedFile = JSON.parse(line);
    const size = listedSizes.get(suspect.generation);
    if (size === undefined || size < min || size > max) suspects.push(suspect);
    yield { suspects: suspects.length < BATCH ? [] : suspects.splice(0) };
  }
  yield { cursor: String(partition + 1), items: lines.size, suspects };
}

/** Confirms that an object's content is damaged, and rewrites it from the backup. */
export class ContentRepairs {
  readonly #parts: ContentParts;
  /**
   * The backup's copies of small objects, for each batch of suspects. A lookup reads whole archives, so the
   * suspects of a batch share one lookup.
   */
  readonly #ranges = new WeakMap<readonly Suspect[], Promise<ReadonlyMap<string, Buffer | undefined>>>();

  constructor(parts: ContentParts) {
    this.#parts = parts;
  }

  async examine(suspect: ContentSuspect, batch: readonly Suspect[]): Promise<Damage | undefined> {
    const parts = this.#parts;
    const found = await findFile(parts, suspect);
    if (found === undefined) return undefined;
    const reading = verify(parts, found.ref, Buffer.allocUnsafeSlow(MIB));
    let step = await reading.next();
    while (!step.done) step = await reading.next();
    if (step.value) return undefined;
    // Content is deleted only after its row. So if the row still refers to the same location, the content is
    // damaged, and was not just deleted.
    const still = await findFile(parts, suspect);
    if (still === undefined) return undefined;
    if (!isDeepStrictEqual(still.ref, found.ref)) return this.examine(suspect, batch);
    const repair = async (): Promise<boolean> => {
      const isRepaired = await this.#rewrite(found.ref, batch);
      const now = await findFile(parts, suspect);
      if (isDeepStrictEqual(now?.ref, found.ref)) return isRepaired;
      // The object was deleted or moved during the repair, so no row refers to the rewritten content. Leave
      // it to garbage collection.
      if (isRepaired) parts.content.leaveToSweep();
      if (now !== undefined) throw new Error('it was moved to another pack during its repair');
      return isRepaired;
    };
    return { name: found.name, repair };
  }

  /**
   * Returns whether the suspect's row is gone or refers to other content. It reads only rows and lists of
   * parts.
   */
  async isGone(suspect: ContentSuspect): Promise<boolean> {
    const isGone = findFile(this.#parts, suspect).then((found) => found === undefined);
    return (await isGone.catch(ignoreUnlessOutage)) === true;
  }

  async #rewrite(ref: FileRef, batch: readonly Suspect[]): Promise<boolean> {
    const { content, copies, requireSpace } = this.#parts;
    if (copies === undefined) return false;
    await requireSpace(sizesOf(ref).max);
    const sink = await content.rewrite(nameOf(ref));
    let isGood = false;
    try {
      if (ref.range === 'whole') isGood = await copies.readFile(ref, (chunk) => sink.write(chunk));
      else {
        const ranges = await this.#ranges.getOrInsertComputed(batch, () => this.#readRanges(batch));
        const bytes = ranges.get(nameOf(ref).generation);
        if (bytes !== undefined) await sink.write(bytes);
        isGood = bytes !== undefined;
      }
    } finally {
      if (!isGood) await sink.abort();
    }
    if (isGood) await sink.finish();
    return isGood;
  }

  async #readRanges(batch: readonly Suspect[]): Promise<ReadonlyMap<string, Buffer | undefined>> {
    const refs: FileRef[] = [];
    for (const suspect of batch.filter((each) => each.kind === 'content')) {
      const found = await findFile(this.#parts, suspect).catch(ignoreUnlessOutage);
      if (found !== undefined && found.ref.range !== 'whole') refs.push(found.ref);
    }
    const copies = await this.#parts.copies?.readRanges(refs);
    return new Map(refs.map((ref, i) => [nameOf(ref).generation, copies?.[i]]));
  }
}

/** Converts a file that the backup could not copy into a suspect. Returns none if no object owns the file. */
export async function suspectsOfCopy({ rows }: ContentParts, { path, row }: { path: string; row: string }) {
  const table = TABLES.find(({ name }) => row.startsWith(`${name} `));
  const [stored] = table ? await rows.getTogether([[table, row.slice(table.name.length + 1)]]) : [];
  const own = table && stored && ownFile(table, stored);
  if (table === undefined || stored === undefined || own === undefined) return [];
  const generation = own.path === path ? nameOf(own).generation : basename(path);
  return [{ kind: 'content', table: table.name, id: stored.id, generation } as const];
}

function ignoreUnlessOutage(error: unknown): undefined {
  if (isOutage(error)) throw error;
}

/**
 * Returns the suspect's file if its row, or a recent version of the same object, still refers to it. Rejects
 * if that cannot be determined.
 */
async function findFile(parts: ContentParts, suspect: ContentSuspect) {
  const { rows } = parts;
  const table = assertDefined(
    TABLES.find(({ name }) => name === suspect.table),
    'table of objects',
  );
  const [row] = await rows.getTogether([[table, suspect.id]]);
  const found = row && (await findInRow(parts, table, row, suspect));
  const moved = found ? undefined : placeAfterMove(suspect);
  if (moved === undefined) return found;
  for (const other of await rows.scanPastDamage<object>(moved.table, moved.prefix, { limit: moved.limit })) {
    const there = isDamaged(other) ? undefined : await findInRow(parts, moved.table, other, suspect);
    if (there !== undefined) return there;
  }
  return undefined;
}

async function findInRow(
  { listedFiles }: ContentParts,
  table: Table<object>,
  row: Stored<object>,
  { generation }: ContentSuspect,
) {
  const own = ownFile(table, row);
  if (own === undefined) return undefined;
  const files = generationOf(own) === generation || !own.isList ? [own] : await listedFiles(table, row);
  const ref = files.find((each) => generationOf(each) === generation);
  return ref && { ref, name: describeContent(table, row) };
}

/**
 * Yields the files of all rows, beginning at `start`. Damaged rows are skipped: the check in rows.ts reports
 * them.
 */
async function* filesAfter(parts: ContentParts, start: Position | undefined): AsyncGenerator<OwnedFile> {
  const [first, startId = '', done = 0] = start ?? [];
  const tables = TABLES.slice(
    Math.max(
      0,
      TABLES.findIndex(({ name }) => name === first),
    ),
  );
  for (const table of tables) {
    let after: string | undefined = table.name === first ? startId : '';
    const [begun] = after === '' ? [] : await parts.rows.scanPastDamage(table, after, { limit: 1 });
    if (begun?.id === after && !isDamaged(begun)) yield* filesOf(parts, table, begun, done);
    while (after !== undefined) {
      const page: Awaited<ReturnType<typeof parts.rows.scanPastDamage<object>>> =
        await parts.rows.scanPastDamage(table, '', { after, limit: PAGE });
      for (const row of page) if (!isDamaged(row)) yield* filesOf(parts, table, row, 0);
      after = page[PAGE - 1]?.id;
    }
  }
}

/**
 * Yields the files of one row, except the first `done`. The list of parts comes first, so that it is repaired
 * before it is needed to find the parts.
 */
async function* filesOf(
  { listedFiles }: ContentParts,
  table: Table<object>,
  row: Stored<object>,
  done: number,
) {
  const own = ownFile(table, row);
  if (own === undefined) return;
  const fileAt = (index: number, ref: FileRef | undefined): OwnedFile => ({
    suspect: { kind: 'content', table: table.name, id: row.id, generation: nameOf(ref ?? own).generation },
    ref,
    position: [table.name, row.id, index + 1],
  });
  if (done === 0) yield fileAt(0, own);
  if (!own.isList) return;
  const listed = (await listedFiles(table, row).catch(ignoreUnlessOutage)) ?? [undefined];
  for (const [i, ref] of listed.entries()) if (i + 1 >= done) yield fileAt(i + 1, ref);
}

/** Reads a file in steps, and returns whether it is intact. Rejects if it cannot be read. */
async function* verify(
  { content }: ContentParts,
  ref: FileRef,
  buffer: Buffer,
): AsyncGenerator<Step, boolean> {
  const digest = new Gmac(ref.gmac);
  // Read at most one byte beyond the expected size, so that a hostile object store cannot send without end.
  const end = sizesOf(ref).max + 1;
  try {
    const source = await content.locate(nameOf(ref)).open();
    await using _ = { [Symbol.asyncDispose]: () => source.close() };
    for (let at = 0, isFull = true; isFull && at < end; at += buffer.length) {
      const bytes = await source.fill(buffer.subarray(0, end - at), at);
      digest.update(bytes);
      isFull = bytes.length === buffer.length;
      yield { bytes: bytes.length };
    }
  } catch (error) {
    if (isMissingFile(error) || error instanceof MissingObject || error instanceof AlteredObject)
      return false;
    throw error;
  }
  return digest.digest() === ref.gmac;
}
