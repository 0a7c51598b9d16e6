/**
 * Reclaims the disk space of deleted and overwritten objects. An object with its own file is simply removed.
 * Small objects share pack files, which are compacted once enough of their content is garbage. The reclaimer
 * also tracks S3's other background work, so that shutdown can wait for it.
 */

import { existsSync } from 'node:fs';
import { repeat } from '@lockholm/base/scheduling/repeat';
import {
  type CountedSnapshot,
  type DeletionGuard,
  UnconfirmedError,
} from '@lockholm/platform/database/deletion-guard';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { BackupView } from '@lockholm/platform/service/platform';
import type { PackGarbage } from '../../content/clean-stop.ts';
import { PACK_BYTES, type Packs } from '../../content/packs.ts';
import type { ContentStore } from '../../content/store.ts';
import { UsedBlocks } from '../../content/used-blocks.ts';
import type { ObjectRow, StoredBucket } from '../rows.ts';
import { scanContent } from '../versions/content-rows.ts';
import { missingFile } from './folder-checks.ts';

/** The minimum number of unreferenced bytes in packs that triggers a compaction. */
const MIN_THRESHOLD = 32 * 1024 * 1024;
/**
 * Compaction scans the database rows of all objects, so its threshold grows by this many bytes per row
 * scanned.
 */
const THRESHOLD_PER_ROW = 256;
/**
 * The number of packs to compact per scan of the rows. They hold 1 TiB of objects, and tracking them takes 40
 * MiB.
 */
const PACKS_PER_SCAN = 32_768;
const RETRY_MS = 2000;

/** The location of an object's content. */
export interface Contents extends Pick<ObjectRow, 'generation' | 'place'> {
  /** The file names of the parts of a multipart object. */
  readonly partFiles?: readonly string[];
}

export interface StorageReclaimerParts {
  readonly rows: Rows;
  /**
   * Blocks deletions, with an UnconfirmedError, while the database may be incomplete or may not match the
   * files.
   */
  readonly deletionGuard: DeletionGuard;
  readonly files: Pick<ContentStore, 'remove' | 'finishRemovals'>;
  readonly packs: Packs | undefined;
  /**
   * Waits until the backup no longer needs the unused content. It resolves with false if the content must
   * stay.
   */
  readonly mayRemove?: BackupView['mayRemove'];
  /** Is called when compaction or other background work fails. */
  readonly failed: (error: unknown) => void;
}

type PartsListener = (generation: string, partFiles: readonly string[]) => void;

interface InUse {
  readonly found: ReadonlyMap<string, UsedBlocks>;
  /** The number of rows scanned. */
  readonly rows: number;
}

/** Removes object files at once, and compacts packs when enough garbage has accumulated. */
export class StorageReclaimer {
  readonly #parts: StorageReclaimerParts;
  /** Unreferenced bytes in packs. */
  #garbage = 0;
  /**
   * The garbage that unfinished compactions were meant to free. It is counted separately, so that a
   * persistent failure does not cause a scan of all rows after each deletion.
   */
  #unreclaimed = 0;
  #threshold = MIN_THRESHOLD;
  #work: Promise<void> | undefined;
  #freeing: Promise<void> | undefined;
  /**
   * Whether the pack that new objects are appended to may contain garbage. An ordinary compaction skips that
   * pack.
   */
  #hasOpenGarbage = false;
  #closed = false;
  /**
   * Multipart objects that are being read, by their content id (generation). `gone` lists the files to remove
   * after the last reader.
   */
  readonly #reading = new Map<string, { readers: number; gone: readonly string[] }>();
  readonly #background = new Set<Promise<void>>();
  readonly #deletedBuckets = new Set<StoredBucket>();
  /** The jobs that wait for the deletion guard, each with the function that ends its wait. */
  readonly #retries = new Map<() => void, () => void>();
  #onDeletedParts: PartsListener | undefined;

  constructor(parts: StorageReclaimerParts) {
    this.#parts = parts;
  }

  /** Frees the content of objects that were deleted or overwritten. */
  reclaim(objects: readonly Contents[]): void {
    for (const { generation, partFiles: parts = [] } of objects) {
      if (parts.length === 0) continue;
      this.#onDeletedParts?.(generation, parts);
      const reading = this.#reading.get(generation);
      if (reading === undefined) this.#parts.files.remove(parts);
      else reading.gone = parts;
    }
    const own = objects.filter(({ place }) => place === undefined);
    if (own.length > 0) this.#parts.files.remove(own.map(({ generation }) => generation));
    this.addGarbage(objects.reduce((sum, { place }) => sum + (place?.size ?? 0), 0));
  }

  /**
   * Passes deleted multipart objects to `listener`: first those that are still being read, then each further
   * one, until the result is disposed of. There can be one listener at a time.
   */
  watchDeletedParts(listener: PartsListener): Disposable {
    for (const [generation, { gone }] of this.#reading) if (gone.length > 0) listener(generation, gone);
    this.#onDeletedParts = listener;
    return {
      [Symbol.dispose]: () => {
        this.#onDeletedParts = undefined;
      },
    };
  }

  /** Keeps the part files of an object, even if it is deleted, until the returned function is called. */
  retain(generation: string): () => void {
    const reading = this.#reading.get(generation) ?? { readers: 0, gone: [] };
    this.#reading.set(generation, reading);
    reading.readers += 1;
    let held = true;
    return () => {
      if (held) reading.readers -= 1;
      held = false;
      if (reading.readers > 0 || this.#reading.get(generation) !== reading) return;
      this.#reading.delete(generation);
      if (reading.gone.length > 0) this.#parts.files.remove(reading.gone);
    };
  }

  /**
   * Keeps a bucket's row in memory after its `deletion`, because a running backup needs the bucket's
   * encryption key to read the part lists of its multipart objects.
   */
  async retainBucket(bucket: StoredBucket, deletion: Promise<unknown>): Promise<void> {
    // Concurrent deletions each need an entry of their own.
    const entry = { ...bucket };
    this.#deletedBuckets.add(entry);
    await deletion.then(this.#parts.mayRemove).catch(() => undefined);
    this.#deletedBuckets.delete(entry);
  }

  /** Returns the retained buckets that had this name. */
  deletedBuckets(name: string): readonly StoredBucket[] {
    return [...this.#deletedBuckets].filter(({ id }) => id === name);
  }

  /**
   * Runs work that no response waits for. Cleanup that a stop or crash interrupts is finished after the next
   * start. `work` gets direct access to the database, because a call's own view fails once its bucket is
   * deleted (../pinned-rows.ts).
   */
  runInBackground(work: (rows: Rows) => Promise<void>): void {
    if (this.#closed) return;
    const running = work(this.#parts.rows).catch((error: unknown) => {
      if (!this.#closed) this.#parts.failed(error);
    });
    this.#background.add(running);
    void running.finally(() => this.#background.delete(running));
  }

  /** Throws if the server is stopping. Long-running work MUST call it regularly. */
  checkOpen(): void {
    if (this.#closed) throw new Error('the server is stopping');
  }

  /** The garbage counters to save at shutdown. The next startup passes them to `resume`. */
  get packGarbage(): PackGarbage {
    const garbage = this.#garbage + this.#unreclaimed;
    return { garbage: garbage || Number(this.#hasOpenGarbage), threshold: this.#threshold };
  }

  /** Whether the files of a deleted object are still being kept for a reader. */
  get isRetainingFiles(): boolean {
    return this.#reading.values().some(({ gone }) => gone.length > 0);
  }

  resume({ garbage, threshold }: PackGarbage): void {
    this.#threshold = Math.max(MIN_THRESHOLD, threshold);
    this.addGarbage(garbage);
  }

  /** Counts unreferenced bytes in packs, and starts a compaction if they reach the threshold. */
  addGarbage(bytes: number): void {
    this.#garbage += bytes;
    this.#hasOpenGarbage ||= bytes > 0;
    if (this.#garbage >= this.#threshold) this.compactPacks();
  }

  /**
   * Frees as much disk space as possible, and never rejects. Compaction is skipped if it could not free the
   * `shortfall`, which is in bytes.
   */
  async freeDiskSpace(shortfall = 0): Promise<void> {
    const { files } = this.#parts;
    await files.finishRemovals();
    if (shortfall > this.#garbage + PACK_BYTES) return;
    this.#freeing ??= this.#freeDiskSpace().finally(() => {
      this.#freeing = undefined;
    });
    return this.#freeing;
  }

  async #freeDiskSpace(): Promise<void> {
    const { packs } = this.#parts;
    await this.#work;
    if (this.#hasOpenGarbage) {
      this.#hasOpenGarbage = packs?.closeOpenPack() === false;
      this.#garbage ||= 1;
    }
    this.compactPacks();
    await this.#work;
  }

  /** Starts a compaction if there is any garbage, even below the threshold. */
  compactPacks(): void {
    if (this.#garbage === 0 || this.#closed) return;
    this.#work ??= this.#compactPacks()
      .catch((error) => {
        // Keep the counter above zero, so that the next write that finds the disk full starts a compaction
        // again.
        this.#garbage = Math.max(this.#garbage, 1);
        if (error instanceof UnconfirmedError) this.retryWhenUnblocked(this.#retryCompaction);
        else if (!this.#closed) this.#parts.failed(error);
      })
      .finally(() => {
        this.#work = undefined;
      });
  }

  readonly #retryCompaction = (): void => this.compactPacks();

  /** Calls `retry` once, when the deletion guard allows deletions again after an UnconfirmedError. */
  retryWhenUnblocked(retry: () => void): void {
    if (this.#closed || this.#retries.has(retry)) return;
    const unblocked = (): void => {
      stop();
      if (this.#retries.delete(retry)) retry();
    };
    const stop = repeat(RETRY_MS, () => this.#parts.deletionGuard.check().then(unblocked, () => undefined));
    this.#retries.set(retry, stop);
  }

  async close(): Promise<void> {
    this.#closed = true;
    for (const stop of this.#retries.values()) stop();
    await this.#work;
    await Promise.all(this.#background);
  }

  async #compactPacks(): Promise<void> {
    const { packs } = this.#parts;
    this.#unreclaimed += this.#garbage;
    this.#garbage = 0;
    // `#unreclaimed` is cleared only after a complete compaction, so that the next startup continues an
    // interrupted one.
    if (packs === undefined || (await this.#compact(packs))) this.#unreclaimed = 0;
  }

  /** Compacts the closed packs. Returns false if it ended early because the server is stopping. */
  async #compact(packs: Packs): Promise<boolean> {
    const closed = await packs.closed();
    const failures: unknown[] = [];
    let threshold = 0;
    for (let at = 0; at < closed.length; at += PACKS_PER_SCAN) {
      const inUse = await this.#parts.deletionGuard.read((snapshot) =>
        this.#blocksIn(snapshot, packs, closed.slice(at, at + PACKS_PER_SCAN)),
      );
      // Wait for the backups after the scan. Only a backup that began before the scan ended can refer to
      // content that the scan did not find.
      if ((await this.#parts.mayRemove?.()) === false) return false;
      threshold += inUse.rows * THRESHOLD_PER_ROW;
      // Start with the emptiest packs: on a full disk, removing them frees the space needed to copy the
      // others.
      for (const [pack, used] of [...inUse.found].sort(([, a], [, b]) => a.bytes - b.bytes)) {
        if (this.#closed) return false;
        await packs.keepOnly(pack, used.list()).catch((error) => failures.push(error));
        threshold += used.bytes / 2;
      }
    }
    this.#threshold = Math.max(MIN_THRESHOLD, threshold);
    if (failures.length > 0) throw failures[0];
    return true;
  }

  /**
   * Returns the blocks in use in each of the `closed` packs. Rejects if a row is unreadable, or refers to a
   * pack that is missing. It needs no temporary file, because the disk may be full.
   */
  async #blocksIn(snapshot: CountedSnapshot, packs: Packs, closed: readonly string[]): Promise<InUse> {
    const found = new Map(closed.map((pack) => [pack, new UsedBlocks()]));
    const existing = new Set(closed);
    let rows = 0;
    for await (const row of scanContent(snapshot)) {
      this.checkOpen();
      rows += 1;
      const { place } = row.value;
      if (place === undefined) continue;
      found.get(place.pack)?.add(place);
      if (existing.has(place.pack)) continue;
      // Only compaction removes packs, so each pack that the snapshot refers to must still exist.
      const path = packs.path(place);
      if (!existsSync(path)) throw this.#parts.deletionGuard.report(missingFile(this.#parts.rows, row, path));
      existing.add(place.pack);
    }
    return { found, rows };
  }
}
