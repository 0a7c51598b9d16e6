/**
 * The volume host's handlers for requests that create, read, write and copy images. An image is the content
 * of a volume or snapshot. messages.ts documents each request.
 *
 * An image consists of blocks of 512 KiB, and its *map* says where each block is stored. Images with the same
 * data key form a *pool*, and can share blocks. A *frozen* image is read-only. The `writer` is the account
 * that is charged for the space.
 */
import { hash } from 'node:crypto';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import type { Handlers } from '@lockholm/base/wire/link';
import { VolumeError } from './errors.ts';
import { BLOCK_SIZE } from './layout.ts';
import { MAX_PAGE, type toVolumeHost, type VolumeReply, type VolumeRequest } from './messages.ts';
import { asStored, cipherOf, type SectorCipher } from './store/cipher.ts';
import type { Image } from './store/image.ts';
import { requireImageSize, type VolumeStore } from './store/store.ts';
import type { WriteOrder } from './write-order.ts';

/** One `copyBlocks` copies 16 MiB. */
const BLOCKS_PER_COPY = 32;

type ImageHandlers = Omit<
  Handlers<typeof toVolumeHost>,
  | 'remove'
  | 'attach'
  | 'detach'
  | 'disconnect'
  | 'revoke'
  | 'suspend'
  | 'status'
  | 'identify'
  | 'measureDisks'
  | 'listWriters'
  | 'updateWriter'
  | `${string}Manifest${string}`
>;

export function imageHandlers(store: VolumeStore, order: WriteOrder): ImageHandlers {
  async function use<T>(id: string, task: (image: Image) => T | Promise<T>): Promise<T> {
    using lease = await store.lease(id);
    return await task(lease.image);
  }
  const change = (id: string, task: (image: Image) => void) =>
    use(id, async (image) => {
      task(image);
      await image.pool.commit();
      return {};
    });
  return {
    create: (request) => store.create(request).then(() => ({})),
    clone: (request) => store.clone(request).then(() => ({})),
    freeze: ({ id }) =>
      change(id, (image) => {
        if (!image.header.frozen) image.update({ frozen: true });
        order.forget(id);
      }),
    grow: ({ id, size }) =>
      change(id, (image) => {
        requireImageSize(size);
        if (size > image.header.size) image.update({ size });
      }),
    describe: ({ id }) =>
      use(id, ({ header, map, pool }) => ({
        ...header,
        pool: pool.id,
        blocks: map.blocks,
        poolBlocks: pool.slots.used,
      })),
    listBlocks: ({ id, from, limit }) => use(id, (image) => listBlocks(image, from, limit)),
    listChanges: (request) =>
      use(request.first, (first) => use(request.second, (second) => listChanges(first, second, request))),
    readBlock: ({ id, index, key }) =>
      use(id, (image) => readBlock(image, index, cipherOf(image.header, key))),
    readStored: ({ id, index }) => use(id, (image) => readBlock(image, index, asStored)),
    hashStored: ({ id, index }) =>
      use(id, async (image) => ({
        sha256: hash('sha256', (await readBlock(image, index, asStored)).data, 'buffer'),
      })),
    writeBlock: ({ id, index, key, data, sequence, writer }) =>
      change(id, (image) => {
        image.requireWritable();
        image.writer = store.writers.update(writer);
        if (order.admit(id, index, sequence ?? 1))
          writeBlock(image, index, data, cipherOf(image.header, key));
      }),
    writeStored: ({ id, index, data, writer }) =>
      change(id, (image) => {
        image.writer = store.writers.update(writer);
        if (data.length === 0) image.zero(index * BLOCK_SIZE, BLOCK_SIZE, asStored, 'free');
        else writeBlock(image, index, data, asStored);
      }),
    async repairStored({ id, index, data, sharers }) {
      using leases = new DisposableStack();
      const others = await Array.fromAsync(
        sharers,
        async (each) => leases.use(await store.lease(each)).image,
      );
      return await change(id, (image) => image.repair(index, Buffer.from(data), others));
    },
    copyBlocks: (request) =>
      use(request.source, (source) =>
        use(request.target, (target) => {
          target.writer = store.writers.update(request.writer);
          return copyBlocks(source, target, request);
        }),
      ),
  };
}

const pageSize = (limit: number): number => Math.max(1, Math.min(limit, MAX_PAGE));

function listBlocks(image: Image, from: number, limit: number): VolumeReply<'listBlocks'> {
  const blocks = image.map
    .entries(from)
    .take(pageSize(limit) + 1)
    .toArray();
  const [next] = blocks.splice(pageSize(limit));
  return { blocks, next: next?.index };
}

async function listChanges(
  first: Image,
  second: Image,
  { from, limit }: VolumeRequest<'listChanges'>,
): Promise<VolumeReply<'listChanges'>> {
  if (first.pool.id !== second.pool.id) throw new VolumeError('refused', 'the images are not related');
  if (!second.header.frozen && second.map.captures < first.map.captures)
    throw new VolumeError('state', `the map of ${second.id} is older than ${first.id}`);
  const ofFirst = first.map.entries(from);
  const ofSecond = second.map.entries(from);
  const blocks = [];
  for (let [a, b] = [ofFirst.next().value, ofSecond.next().value]; a ?? b; await yieldIfDue()) {
    const index = Math.min(a?.index ?? Infinity, b?.index ?? Infinity);
    const inFirst = a?.index === index;
    const inSecond = b?.index === index;
    if (inFirst !== inSecond || a?.version !== b?.version) {
      if (blocks.length === pageSize(limit)) return { blocks, next: index };
      blocks.push({ index, inFirst, inSecond });
    }
    if (inFirst) a = ofFirst.next().value;
    if (inSecond) b = ofSecond.next().value;
  }
  return { blocks };
}

async function readBlock(image: Image, index: number, cipher: SectorCipher): Promise<{ data: Buffer }> {
  await image.prefetch(index * BLOCK_SIZE, BLOCK_SIZE);
  const data = Buffer.allocUnsafe(BLOCK_SIZE);
  image.read(index * BLOCK_SIZE, data, cipher);
  return { data };
}

function writeBlock(image: Image, index: number, data: Uint8Array, cipher: SectorCipher): void {
  if (data.length !== BLOCK_SIZE) throw new VolumeError('refused', 'a block has 512 KiB');
  image.write(index * BLOCK_SIZE, Buffer.from(data.buffer, data.byteOffset, data.length), cipher);
}

async function copyBlocks(source: Image, target: Image, request: VolumeRequest<'copyBlocks'>) {
  const decrypting = cipherOf(source.header, request.sourceKey);
  const encrypting = cipherOf(target.header, request.targetKey);
  if (!source.header.frozen) throw new VolumeError('state', 'the source of a copy must be frozen');
  if (source.header.encrypted && !target.header.encrypted)
    throw new VolumeError('refused', 'a copy of an encrypted image must be encrypted');
  const { blocks, next } = listBlocks(source, request.from, BLOCKS_PER_COPY);
  for (const { index } of blocks) {
    // A repeated request must not undo what was written to the target since the first one.
    if (target.map.get(index) !== undefined) continue;
    const { data } = await readBlock(source, index, decrypting);
    if (target.map.get(index) === undefined) writeBlock(target, index, data, encrypting);
    await yieldIfDue();
  }
  await target.pool.commit();
  return { next };
}
