/**
 * Stores the blocks of a pool, which is the set of volumes and snapshots under one data key. A *slot* is the
 * place of one block in the pool's files. Clones share slots, so each slot has a count of the block maps that
 * refer to it, and is free when that count is zero.
 */
import { join } from 'node:path';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { VolumeError } from '../errors.ts';
import { BLOCK_SIZE, isTenantImage } from '../layout.ts';
import type { Disk, DiskFile } from './disk.ts';
import type { Writers } from './writers.ts';

/** A file has at most 1 TiB, because ext4 limits files to 16 TiB. */
const SLOTS_PER_FILE = 2 ** 21;
/** The most slots to deallocate in one system call, which blocks the event loop. */
const MAX_RUN = 32;
/** A read that takes longer than this, in milliseconds, did not come from the page cache. */
const cachedReadMs = (bytes: number): number => 0.05 + bytes / 1e6;
/** After two slow reads in a row, this many further reads are prefetched. */
const PREFETCHES = 256;
const discarded = Buffer.allocUnsafeSlow(BLOCK_SIZE);

export const diskIsFull = (): VolumeError => new VolumeError('full', 'the disk of the volumes is full');

/** The slot files of one pool, with their reference counts. */
export class Slots {
  readonly #disk: Disk;
  readonly #writers: Writers;
  readonly #folder: string;
  readonly #files = new Map<number, DiskFile>();
  readonly #unsynced = new Set<DiskFile>();
  #hasNewFile = false;
  #references: Uint32Array;
  /**
   * For each slot, the number of tenants' volumes and snapshots that currently refer to it. It is used only
   * to decide whether a write counts as growth.
   */
  #holders: Uint32Array;
  #used = 0;
  /** No slot below this one is free. */
  #lowestFree = 0;
  #wasSlow = false;
  #prefetches = 0;
  /** The number of slots that the files had when they were opened. */
  readonly found: number = 0;
  /**
   * Set if a map refers to slots beyond the end of the files. The files must then not grow, or that image
   * would expose the blocks of other images.
   */
  isCutShort = false;

  /** `names` are the entries of the folder. */
  constructor(disk: Disk, writers: Writers, folder: string, names: readonly string[]) {
    this.#disk = disk;
    this.#writers = writers;
    this.#folder = folder;
    for (let number = 0; names.includes(`slots-${number}`); number++) {
      const file = this.#fileOf(number * SLOTS_PER_FILE);
      this.found = number * SLOTS_PER_FILE + Math.floor(file.size() / BLOCK_SIZE);
      // A killed process may have left writes in the page cache.
      this.#unsynced.add(file);
    }
    this.#references = new Uint32Array(this.found + 1);
    this.#holders = new Uint32Array(this.found + 1);
    // Refund the slots beyond the end of the files. After a power cut, accounts may still be charged for
    // them.
    writers.refund(folder, this.found, Number.POSITIVE_INFINITY);
  }

  get used(): number {
    return this.#used;
  }

  read(slot: number, offset: number, into: Buffer): void {
    const began = performance.now();
    this.#fileOf(slot).read(into, positionOf(slot) + offset);
    const isSlow = performance.now() - began > cachedReadMs(into.length);
    if (isSlow && this.#wasSlow) this.#prefetches = PREFETCHES;
    this.#wasSlow = isSlow;
  }

  /**
   * Loads a range into the page cache on another thread, so that reads wait for the disk in parallel. While
   * reads are hitting the cache, it returns undefined, because switching threads would cost more than the
   * read. Errors are left for `read` to report.
   */
  prefetch(slot: number, offset: number, length: number): Promise<unknown> | undefined {
    if (this.#prefetches === 0) return undefined;
    this.#prefetches -= 1;
    return this.#fileOf(slot)
      .readAsync(discarded.subarray(0, length), positionOf(slot) + offset)
      .catch(() => undefined);
  }

  write(slot: number, offset: number, bytes: Buffer): void {
    const file = this.#fileOf(slot);
    this.#unsynced.add(file);
    file.write(bytes, positionOf(slot) + offset);
  }

  /**
   * Writes a whole block to a free slot, and returns the slot, which stays free until `retain` is called. If
   * the block replaces a slot that no other volume or snapshot shares, the usage of `writer`, the account
   * that is charged, does not grow, so its storage limit is not checked.
   */
  fill(block: Buffer, writer: string | undefined, replaced: number | undefined): number {
    if (!this.#disk.hasSpace(this.#folder, BLOCK_SIZE)) throw diskIsFull();
    const isGrowth = replaced === undefined || this.#holders[replaced] !== 1;
    if (writer !== undefined && isGrowth) this.#writers.requireShare(this.#folder, writer, BLOCK_SIZE);
    let slot = this.#references.indexOf(0, this.#lowestFree);
    if (slot === -1) {
      slot = this.#references.length;
      this.#references = doubled(this.#references);
      this.#holders = doubled(this.#holders);
    }
    if (this.isCutShort) throw new VolumeError('internal', `a slot file in ${this.#folder} is cut short`);
    this.#lowestFree = slot;
    this.write(slot, 0, block);
    if (writer !== undefined) this.#writers.charge(this.#folder, slot, writer);
    return slot;
  }

  /** Adds one reference to each slot. */
  retain(slots: Iterable<number>): void {
    for (const slot of slots) if (this.#count(slot, 1) === 1) this.#used += 1;
  }

  /**
   * Records that an image has gained or lost these slots. Unlike `release`, it need not wait for the disk.
   */
  countHolder(image: string, slots: Iterable<number>, change: 1 | -1): void {
    if (isTenantImage(image))
      for (const slot of slots) this.#holders[slot] = (this.#holders[slot] ?? 0) + change;
  }

  /** Drops one reference to each slot. The maps on disk MUST have lost these references durably. */
  async release(slots: Uint32Array): Promise<void> {
    const freed = slots.filter((slot) => this.#count(slot, -1) === 0).sort();
    this.#used -= freed.length;
    this.#lowestFree = Math.min(this.#lowestFree, freed[0] ?? this.#lowestFree);
    await this.punch(freed);
  }

  /** Deallocates the disk space of those given slots that are free. `slots` must be in ascending order. */
  async punch(slots: Iterable<number>): Promise<void> {
    let end = 0;
    for (const first of slots) {
      if (first < end || this.#references[first] !== 0) continue;
      for (end = first + 1; end % MAX_RUN !== 0 && this.#references[end] === 0; ) end += 1;
      this.#fileOf(first).punch(positionOf(first), (end - first) * BLOCK_SIZE);
      this.#writers.refund(this.#folder, first, end);
      await yieldIfDue();
    }
  }

  async sync(): Promise<void> {
    const syncs = [...this.#unsynced].map((file) => file.sync());
    if (this.#hasNewFile) syncs.push(this.#disk.syncFolder(this.#folder));
    this.#unsynced.clear();
    this.#hasNewFile = false;
    await Promise.all(syncs);
  }

  close(): void {
    for (const file of this.#files.values()) file.close();
    this.#files.clear();
    this.#unsynced.clear();
  }

  #count(slot: number, change: number): number {
    const count = (this.#references[slot] ?? 0) + change;
    this.#references[slot] = count;
    return count;
  }

  #fileOf(slot: number): DiskFile {
    return this.#files.getOrInsertComputed(Math.floor(slot / SLOTS_PER_FILE), (number) => {
      this.#hasNewFile = true;
      return this.#disk.open(join(this.#folder, `slots-${number}`), 'create');
    });
  }
}

const positionOf = (slot: number): number => (slot % SLOTS_PER_FILE) * BLOCK_SIZE;

function doubled(counts: Uint32Array): Uint32Array {
  const grown = new Uint32Array(counts.length * 2);
  grown.set(counts);
  return grown;
}
