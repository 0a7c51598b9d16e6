/**
 * The volume store, which manages all images (volumes and snapshots) in a folder, grouped into one pool for
 * each data key. Only the images in use, and a few recently used ones, are kept in memory.
 */
import { basename, join } from 'node:path';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import { VolumeError } from '../errors.ts';
import { isId, SECTOR_SIZE } from '../layout.ts';
import type { VolumeRequest } from '../messages.ts';
import { isImageSize } from './block-map.ts';
import type { Image } from './image.ts';
import { imageIds, Pool, type PoolOptions } from './pool.ts';
import { diskIsFull } from './slots.ts';
import { PAYER_SUFFIX, WRITERS_FILE, Writers } from './writers.ts';

const MAX_IDLE_IMAGES = 16;

/** Keeps an image open until the lease is disposed of, or the image is removed. */
export interface Lease extends Disposable {
  readonly image: Image;
}

export function requireImageSize(size: number): void {
  if (!isImageSize(size)) throw new VolumeError('refused', 'a size is a multiple of 512 KiB, up to 64 TiB');
}

/**
 * The images of one folder. `create`, `clone` and `remove` implement the requests of the same names in
 * ../messages.ts. The caller MUST have locked the folder.
 */
export class VolumeStore {
  readonly #folder: string;
  readonly #options: PoolOptions;
  /** The pool of every image. */
  readonly #poolIds = new Map<string, string>();
  readonly #pools = new Map<string, Pool>();
  readonly #leases = new Map<string, number>();
  /** Open images without a lease, oldest first. */
  readonly #idle = new Set<string>();
  /**
   * The queues that serialize work on each image and on each pool. A task that needs both enters the image's
   * queue first.
   */
  readonly #imageQueue = new TaskQueue();
  readonly #poolQueue = new TaskQueue();

  private constructor(folder: string, options: PoolOptions) {
    this.#folder = folder;
    this.#options = options;
  }

  /** Finds the images, and deletes the leftovers of any interrupted creation or removal. */
  static async open(folder: string, options: Omit<PoolOptions, 'damaged' | 'writers'>): Promise<VolumeStore> {
    const { disk } = options;
    const store = new VolumeStore(folder, { ...options, damaged: new Map(), writers: new Writers(disk) });
    for (const pool of (await disk.list(folder)).filter(isId)) {
      const path = join(folder, pool);
      const names = await disk.list(path);
      for (const name of names) if (name.endsWith('.new')) await disk.remove(join(path, name));
      await disk.syncFolder(path);
      for (const id of imageIds(names).filter(isId)) store.#poolIds.set(id, pool);
      await store.#loadCharges(path, new Set(names));
      await store.#removeIfEmpty(pool);
    }
    return store;
  }

  get writers(): Writers {
    return this.#options.writers;
  }

  get ids(): string[] {
    return [...this.#poolIds.keys()];
  }

  /** Describes the damage that was found in the pools that have been used. */
  get damage(): string[] {
    return [...this.#options.damaged.values()];
  }

  lease(id: string): Promise<Lease> {
    return this.#withImage(id, (image) => {
      this.#countLease(id, 1);
      return { image, [Symbol.dispose]: () => this.#countLease(id, -1) };
    });
  }

  create({ id, pool, size, encrypted }: VolumeRequest<'create'>): Promise<void> {
    return this.#imageQueue.run(async () => {
      requireImageSize(size);
      if (!this.#poolIds.has(id)) {
        if (!this.#options.disk.hasSpace(this.#folder, SECTOR_SIZE)) throw diskIsFull();
        await this.#inPool(pool, (opened) => opened.create(id, { size, encrypted, frozen: false }));
        this.#poolIds.set(id, pool);
        return;
      }
      using found = await this.lease(id);
      if (found.image.pool.id !== pool || found.image.header.encrypted !== encrypted) throw taken(id);
    }, id);
  }

  clone({ id, source, frozen, size, writer }: VolumeRequest<'clone'>): Promise<void> {
    return this.#imageQueue.run(async () => {
      const found = this.#poolIds.get(id);
      if (found !== undefined) {
        if (found !== (this.#poolIds.get(source) ?? found)) throw taken(id);
        return;
      }
      await this.#withImage(source, async (image, pool) => {
        const header = { frozen, size: size ?? image.header.size };
        requireImageSize(header.size);
        if (header.size < image.header.size)
          throw new VolumeError('refused', 'a clone cannot be smaller than its source');
        await pool.clone(id, image, header, this.writers.update(writer));
        this.#poolIds.set(id, pool.id);
      });
    }, id);
  }

  remove(id: string): Promise<void> {
    return this.#imageQueue.run(async () => {
      const poolId = this.#poolIds.get(id);
      if (poolId === undefined) return;
      await this.#inPool(poolId, async (pool) => {
        await pool.remove(id);
        this.#poolIds.delete(id);
        await this.#removeIfEmpty(poolId);
      });
    }, id);
  }

  async close(): Promise<void> {
    for (const poolId of [...this.#pools.keys()]) await this.#closeImages(poolId, () => true);
  }

  /**
   * Loads the records of which account is charged for a pool's blocks and block maps, and removes stale
   * records.
   */
  async #loadCharges(pool: string, names: ReadonlySet<string>): Promise<void> {
    if (names.has(WRITERS_FILE)) this.writers.load(pool);
    for (const name of names) {
      if (!name.endsWith(PAYER_SUFFIX)) continue;
      const map = basename(name, PAYER_SUFFIX);
      if (names.has(map)) this.writers.loadMap(join(pool, map));
      else await this.#options.disk.remove(join(pool, name));
    }
  }

  async #withImage<T>(id: string, task: (image: Image, pool: Pool) => T | Promise<T>): Promise<T> {
    const poolId = this.#poolIds.get(id);
    const requireImage = (): string => {
      if (poolId === undefined || this.#poolIds.get(id) !== poolId)
        throw new VolumeError('not-found', `there is no image ${id}`);
      return poolId;
    };
    const run = async (pool: Pool): Promise<T> => {
      const image = await pool.image(id);
      this.#countLease(id, 0);
      return task(image, pool);
    };
    return this.#inPool(requireImage(), run, requireImage);
  }

  /**
   * Runs a task with exclusive access to a pool. `check` runs after the wait, and before the pool is opened
   * or created.
   */
  #inPool<T>(id: string, task: (pool: Pool) => Promise<T>, check?: () => unknown): Promise<T> {
    return this.#poolQueue.run(async () => {
      check?.();
      const pool = this.#pools.get(id) ?? (await Pool.open(join(this.#folder, id), this.#options));
      this.#pools.set(id, pool);
      return task(pool).finally(() => this.#closeIfUnused(pool));
    }, id);
  }

  #countLease(id: string, change: number): void {
    const count = (this.#leases.get(id) ?? 0) + change;
    this.#leases.delete(id);
    this.#idle.delete(id);
    if (count > 0) this.#leases.set(id, count);
    else this.#idle.add(id);
    const [oldest] = this.#idle;
    if (oldest === undefined || this.#idle.size <= MAX_IDLE_IMAGES) return;
    this.#idle.delete(oldest);
    const isEvicted = (each: string): boolean => each === oldest && !this.#leases.has(each);
    this.#closeImages(this.#poolIds.get(oldest) ?? '', isEvicted).catch(this.#options.onFatal);
  }

  #closeImages(poolId: string, isChosen: (id: string) => boolean): Promise<void> {
    return this.#poolQueue.run(async () => {
      const pool = this.#pools.get(poolId);
      if (pool === undefined) return;
      for (const id of pool.openIds.filter(isChosen)) await pool.closeImage(id);
      this.#closeIfUnused(pool);
    }, poolId);
  }

  #closeIfUnused(pool: Pool): void {
    if (pool.openIds.length > 0) return;
    this.#pools.delete(pool.id);
    pool.slots.close();
  }

  async #removeIfEmpty(poolId: string): Promise<void> {
    const { disk } = this.#options;
    const path = join(this.#folder, poolId);
    const isLeftOver = (name: string) =>
      name.startsWith('slots-') || name === WRITERS_FILE || name.endsWith(PAYER_SUFFIX);
    if (!(await disk.list(path)).every(isLeftOver)) return;
    await disk.remove(path);
    this.writers.forget(path);
  }
}

const taken = (id: string): VolumeError =>
  new VolumeError('exists', `the image ${id} exists with another key`);
