/**
 * Manages the files of object content, which are `objects/<first two digits>/<generation>` in the data
 * folder. A generation is a random name that is never reused. A file has no effect until a database row
 * refers to it. A file without a row is an *orphan*. If there may be orphans, the next server startup
 * *sweeps* the folder: it compares the files with the database, and deletes the orphans.
 */

import { type FileHandle, mkdir, open, readdir, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { randomBelow, randomBytes } from '@lockholm/base/crypto/random';
import { checkNotReplaced, syncFolder } from '@lockholm/base/files/durable-file';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { PARTITIONS } from '@lockholm/base/files/spill-file';
import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';
import type { BackupView } from '@lockholm/platform/service/platform';
import { GENERATION_SIZE } from '../envelope/binding.ts';

/**
 * The number of subfolders (shards). It equals the number of partitions in the sweep's temporary file, so
 * that the sweep (model/storage/sweep.ts) can compare one subfolder at a time.
 */
const SHARDS = PARTITIONS;
const FOLDER_MODE = 0o700;
/** This many consecutive names share a subfolder. That usually exceeds the number of concurrent writes. */
const NAMES_PER_SHARD = 64;
const NAME = /^[0-9a-f]{32}$/;

/**
 * Returns how many files to remove concurrently. The number is kept low, because removals share Node's thread
 * pool with requests, and a request's write waits for all removals queued before it. It rises with the
 * backlog, because a busy event loop completes only this many removals per iteration, and the backlog could
 * otherwise grow without limit.
 */
const removalsAtOnce = (backlog: number): number => Math.min(backlog, 4 + Math.floor(backlog / 1000), 32);

const shardName = (shard: number): string => shard.toString(16).padStart(2, '0');

/** Returns the number of the subfolder that contains the file. */
export const shardOf = (name: string): number => Number.parseInt(name.slice(0, 2), 16);

/** Names, syncs and removes object files. Removals run in the background; `close` waits for them. */
export class ObjectFiles {
  readonly #folder: string;
  readonly #failed: (error: unknown) => void;
  readonly #mayRemove: BackupView['mayRemove'];
  readonly #shards = new Map<string, Shard>();
  /** The files that the next round of removals takes. */
  #unused: string[] = [];
  readonly #removeInTurn = coalesceRuns(() => this.#removeUnused().catch(this.#failed));
  /** The new files that may not have a row yet. */
  readonly #unconfirmed = new Set<string>();
  /** The number of files that were passed to `remove`, and are still there. */
  #removing = 0;
  #hasLeftovers = false;
  #onUpload: ((name: string) => void) | undefined;
  /** A counter of the names given out, which selects the subfolder. It starts at a random value. */
  #named = randomBelow(SHARDS * NAMES_PER_SHARD);

  private constructor(folder: string, failed: (error: unknown) => void, mayRemove: BackupView['mayRemove']) {
    this.#folder = folder;
    this.#failed = failed;
    this.#mayRemove = mayRemove;
  }

  /**
   * Creates any missing folders. `failed` is called when a file cannot be removed. `mayRemove` waits until
   * the backup no longer needs the unused files, and returns false if they must stay.
   */
  static async open(
    folder: string,
    failed: (error: unknown) => void,
    mayRemove: BackupView['mayRemove'] = async () => true,
  ): Promise<ObjectFiles> {
    const shards = Array.from({ length: SHARDS }, (_, shard) => join(folder, shardName(shard)));
    for (const path of shards) await mkdir(path, { recursive: true, mode: FOLDER_MODE });
    await syncFolder(folder);
    await syncFolder(join(folder, '..'));
    return new ObjectFiles(folder, failed, mayRemove);
  }

  /**
   * Returns a new, unpredictable generation, which is also the file name. Files written at the same time
   * share a folder, so that one sync makes all their names durable.
   */
  newName(): string {
    this.#named = (this.#named + 1) % (SHARDS * NAMES_PER_SHARD);
    const name = randomBytes(GENERATION_SIZE);
    name[0] = Math.floor(this.#named / NAMES_PER_SHARD);
    return name.toString('hex');
  }

  /**
   * Calls `listener` with the name of each file that may still get a row: first those of uploads in progress,
   * then each new one, until the result is disposed of. There can be only one listener at a time.
   */
  watchUploads(listener: (name: string) => void): Disposable {
    for (const name of this.#unconfirmed) listener(name);
    this.#onUpload = listener;
    return {
      [Symbol.dispose]: () => {
        this.#onUpload = undefined;
      },
    };
  }

  /**
   * Records that a file may be created. The file counts as a possible orphan until `confirm` or `remove` is
   * called.
   */
  begin(name: string): void {
    this.#unconfirmed.add(name);
    this.#onUpload?.(name);
  }

  /** Records that the file is not an orphan, because a row refers to it or it was never created. */
  confirm(name: string): void {
    this.#unconfirmed.delete(name);
  }

  /** Records that there may be orphaned files, so that the next start sweeps the folder. */
  leaveToSweep(): void {
    this.#hasLeftovers = true;
  }

  /** Whether this process has left no orphaned files. */
  get isClean(): boolean {
    return !this.#hasLeftovers && this.#removing === 0 && this.#unconfirmed.size === 0;
  }

  /** Returns the path of a generation's file. Throws TypeError unless `name` is 32 hexadecimal digits. */
  path(name: string): string {
    if (!NAME.test(name)) throw new TypeError('an object file is named by its generation');
    return join(this.#folder, name.slice(0, 2), name);
  }

  /** Syncs the folder of the file, which makes its name durable. */
  sync(name: string): Promise<void> {
    const shard = name.slice(0, 2);
    let found = this.#shards.get(shard);
    if (found === undefined) {
      found = new Shard(join(this.#folder, shard));
      this.#shards.set(shard, found);
    }
    return found.sync();
  }

  /**
   * Deletes files that no row refers to, once the backup no longer needs them. The next start removes any
   * that remain.
   */
  remove(names: readonly string[]): void {
    if (this.#unused.length === 0) void this.#removeInTurn();
    for (const name of names) {
      this.#unused.push(name);
      this.#unconfirmed.delete(name);
    }
    this.#removing += names.length;
  }

  /**
   * Runs one round of removals. Rounds do not overlap, so the concurrency limit applies to all callers
   * together. That matters after a backup snapshot, which can hold back hours of removals and then release
   * them all at once.
   */
  async #removeUnused(): Promise<void> {
    // Take the names first, because `mayRemove` covers only the files that were unused when it was called.
    const names = this.#unused;
    this.#unused = [];
    if (names.length === 0 || !(await this.#mayRemove())) return;
    const left = names.values();
    const failures: unknown[] = [];
    const removeRest = async (): Promise<void> => {
      for (const name of left) await this.#removeFile(name).catch((error: unknown) => failures.push(error));
    };
    await Promise.all(Array.from({ length: removalsAtOnce(names.length) }, removeRest));
    if (failures.length > 0) throw failures[0];
  }

  async #removeFile(name: string): Promise<void> {
    await unlink(this.path(name)).catch(ignoreMissing);
    this.#removing -= 1;
  }

  /** Returns the names of the files in one folder. */
  async list(shard: number): Promise<readonly string[]> {
    const prefix = shardName(shard);
    const names = await readdir(join(this.#folder, prefix));
    return names.filter((name) => NAME.test(name) && name.startsWith(prefix));
  }

  /** Waits for the removals that have been started. */
  finishRemovals(): Promise<void> {
    return this.#removeInTurn();
  }

  async close(): Promise<void> {
    await this.finishRemovals();
    for (const shard of this.#shards.values()) await shard.close();
  }
}

/** One folder of object files. Callers that arrive during a sync share the next one. */
class Shard {
  readonly #path: string;
  #handle: FileHandle | undefined;
  #running: Promise<void> | undefined;
  #next: Promise<void> | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  sync(): Promise<void> {
    if (this.#next !== undefined) return this.#next;
    if (this.#running === undefined) return this.#start();
    const after = this.#running.catch(() => undefined);
    this.#next = after.then(() => {
      this.#next = undefined;
      return this.#start();
    });
    return this.#next;
  }

  async close(): Promise<void> {
    await (this.#next ?? this.#running)?.catch(() => undefined);
    await this.#handle?.close();
  }

  #start(): Promise<void> {
    const work = this.#sync().finally(() => {
      if (this.#running === work) this.#running = undefined;
    });
    this.#running = work;
    return work;
  }

  async #sync(): Promise<void> {
    this.#handle ??= await open(this.#path, 'r');
    await this.#handle.sync();
    try {
      checkNotReplaced(this.#path, this.#handle);
    } catch (error) {
      await this.#handle.close();
      this.#handle = undefined;
      throw error;
    }
  }
}
