/**
 * Reads and writes an image, which is the content of a volume or snapshot.
 *
 * Images with the same data key form a *pool*, whose files store one block in each *slot*. An image's block
 * map points to such slots, and clones share them. Writes are copy-on-write: a block that has the image's
 * current version is changed in place, and any other block is first copied to a new slot.
 */
import { VolumeError } from '../errors.ts';
import { BLOCK_SIZE, SECTOR_SIZE } from '../layout.ts';
import { type BlockMap, type Entry, type Header, PAGE_SIZE } from './block-map.ts';
import { asStored, type SectorCipher } from './cipher.ts';
import type { DiskFile } from './disk.ts';
import type { Slots } from './slots.ts';

/** The part of a pool that its images use. */
export interface ImagePool {
  readonly id: string;
  readonly slots: Slots;
  /** Resolves when all earlier changes of the pool's images are durable. */
  commit(): Promise<void>;
  /** Charges an account for the block map of an image, which now has `bytes` bytes. */
  chargeMap(id: string, writer: string | undefined, bytes: number): void;
}

const blockBuffer = Buffer.allocUnsafeSlow(BLOCK_SIZE);
const sectorsBuffer = Buffer.allocUnsafeSlow(BLOCK_SIZE);
const ZEROS = Buffer.alloc(BLOCK_SIZE);

/**
 * An open image. Offsets are in bytes, and a range MUST NOT cross a block boundary. Changes are visible at
 * once, and durable after `pool.commit`. Methods throw VolumeError or a system error.
 */
export class Image {
  readonly id: string;
  readonly pool: ImagePool;
  readonly map: BlockMap;
  readonly file: DiskFile;
  /** The slots that the map has stopped referring to since the last commit. */
  readonly released: number[] = [];
  /** The account that is charged for new blocks and for the map. */
  writer: string | undefined;
  isClosed = false;

  constructor(pool: ImagePool, id: string, map: BlockMap, file: DiskFile) {
    this.id = id;
    this.pool = pool;
    this.map = map;
    this.file = file;
  }

  get header(): Header {
    return this.map.header;
  }

  /**
   * Loads a range into the page cache. Returns a promise, which never rejects, if `read` would probably wait
   * for the disk.
   */
  prefetch(offset: number, length: number): Promise<unknown> | undefined {
    const entry = this.isClosed ? undefined : this.map.get(indexOf(offset));
    return entry && this.pool.slots.prefetch(entry.slot, offset % BLOCK_SIZE, length);
  }

  read(offset: number, into: Buffer, cipher: SectorCipher): void {
    const entry = this.#entry(offset, into.length);
    if (entry === undefined) into.fill(0);
    else if (isAligned(offset, into.length)) {
      this.pool.slots.read(entry.slot, offset % BLOCK_SIZE, into);
      cipher.decrypt(into, offset);
    } else this.#readSectors(offset, into.length, cipher).copy(into, 0, offset % SECTOR_SIZE);
  }

  /** Writes plaintext at an offset. It may encrypt `data` in place. */
  write(offset: number, data: Buffer, cipher: SectorCipher): void {
    this.requireWritable();
    const start = offset - (offset % SECTOR_SIZE);
    const sectors = isAligned(offset, data.length) ? data : this.#readSectors(offset, data.length, cipher);
    if (sectors !== data) sectors.set(data, offset - start);
    cipher.encrypt(sectors, start);
    this.#store(start, sectors);
  }

  /**
   * Makes a range read as zeros. With `allocate`, it reserves disk space, so that later writes need no more.
   */
  zero(offset: number, length: number, cipher: SectorCipher, space: 'allocate' | 'free'): void {
    this.requireWritable();
    if (this.#entry(offset, length) === undefined && space === 'free') return;
    if (length === BLOCK_SIZE && space === 'free') this.#remap(indexOf(offset), undefined);
    else this.write(offset, ZEROS.subarray(0, length), isAligned(offset, length) ? asStored : cipher);
  }

  /** Implements the request `repairStored` of ../messages.ts. */
  repair(index: number, stored: Buffer, sharers: readonly Image[]): void {
    const entry = this.#entry(index * BLOCK_SIZE, stored.length);
    if (!this.header.frozen || entry === undefined || stored.length !== BLOCK_SIZE)
      throw new VolumeError('refused', 'only a whole, mapped block of a frozen image can be repaired');
    if (sharers.some(({ map }) => map.get(index)?.slot !== entry.slot))
      throw new VolumeError('state', 'the block was written during its repair');
    this.pool.slots.write(entry.slot, 0, stored);
  }

  update(change: Partial<Header>): void {
    this.requireWritable();
    this.map.update(change);
  }

  /** Counts a capture in the map. `payer` is the account that is charged for the map. */
  countCapture(payer: string | undefined): void {
    this.requireWritable();
    this.map.countCapture((position) => this.#extendMap(position, payer));
  }

  requireWritable(): void {
    this.#requireOpen();
    if (this.header.frozen) throw new VolumeError('state', 'the image is frozen');
  }

  #requireOpen(): void {
    if (this.isClosed) throw new VolumeError('not-found', 'the image was removed');
  }

  /**
   * Returns the map entry for a range, after checking its bounds. Every access goes through this check, so
   * that no access reaches a neighbouring slot, which may belong to another tenant.
   */
  #entry(offset: number, length: number): Entry | undefined {
    this.#requireOpen();
    if (offset >= this.header.size || (offset % BLOCK_SIZE) + length > BLOCK_SIZE)
      throw new VolumeError('refused', 'the block is outside the image');
    return this.map.get(indexOf(offset));
  }

  /** Returns the plaintext of all sectors that a range touches, in a shared buffer. */
  #readSectors(offset: number, length: number, cipher: SectorCipher): Buffer {
    const skipped = offset % SECTOR_SIZE;
    const sectors = sectorsBuffer.subarray(0, Math.ceil((skipped + length) / SECTOR_SIZE) * SECTOR_SIZE);
    this.read(offset - skipped, sectors, cipher);
    return sectors;
  }

  #store(offset: number, stored: Buffer): void {
    const { slots } = this.pool;
    const { version } = this.header;
    const entry = this.#entry(offset, stored.length);
    const within = offset % BLOCK_SIZE;
    if (entry?.version === version) {
      slots.write(entry.slot, within, stored);
      return;
    }
    const block = stored.length === BLOCK_SIZE ? stored : blockBuffer;
    if (block !== stored) {
      this.read(offset - within, block, asStored);
      block.set(stored, within);
    }
    this.#remap(indexOf(offset), { slot: slots.fill(block, this.writer, entry?.slot), version });
  }

  /** Extends the map's file at once, so that a full disk fails this change and not the commit. */
  #extendMap(position: number, payer: string | undefined): void {
    this.file.write(ZEROS.subarray(0, PAGE_SIZE), position);
    this.pool.chargeMap(this.id, payer, position + PAGE_SIZE);
  }

  #remap(index: number, entry: Entry | undefined): void {
    const before = this.map.get(index);
    this.map.set(index, entry, (position) => this.#extendMap(position, this.writer));
    const { slots } = this.pool;
    if (entry !== undefined) {
      slots.retain([entry.slot]);
      slots.countHolder(this.id, [entry.slot], 1);
    }
    if (before !== undefined) {
      this.released.push(before.slot);
      slots.countHolder(this.id, [before.slot], -1);
    }
  }
}

const indexOf = (offset: number): number => Math.floor(offset / BLOCK_SIZE);
const isAligned = (offset: number, length: number): boolean =>
  offset % SECTOR_SIZE === 0 && length % SECTOR_SIZE === 0;
