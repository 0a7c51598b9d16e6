/** The store of images without a host: its refusals, the order of its syncs, and faults of the disk. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { type TestContext, test } from 'node:test';
import { BLOCK_SIZE, MAX_IMAGE_SIZE } from '../../../src/keys/volume-host/layout.ts';
import { BlockMap, encodeHeader, PAGE_SIZE } from '../../../src/keys/volume-host/store/block-map.ts';
import { asStored } from '../../../src/keys/volume-host/store/cipher.ts';
import { type Disk, realDisk } from '../../../src/keys/volume-host/store/disk.ts';
import type { Image } from '../../../src/keys/volume-host/store/image.ts';
import { VolumeStore } from '../../../src/keys/volume-host/store/store.ts';
import { pauseAt } from '../../support/faults.ts';
import { failingWith } from '../../support/replace-builtin.ts';

const SIZE = 4 * BLOCK_SIZE;
const ACCOUNT = '111122223333';
const volume = { id: 'vol', pool: 'pool', size: SIZE, encrypted: false };
const snapshot = { id: 'snap', source: 'vol', frozen: true };
const write = (image: Image, index = 0) => image.write(index * BLOCK_SIZE, Buffer.from('data'), asStored);

/**
 * Real files without real syncs. Steps are recorded, as in `sync pool/vol.map`, and the one named `failing`
 * fails.
 */
function watchedDisk(folder: string) {
  const state = { steps: [] as string[], failing: '', freeBytes: Infinity, readsShort: false };
  const step = (verb: string, path: string): void => {
    state.steps.push(`${verb} ${relative(folder, path) || '.'}`);
    if (state.steps.at(-1) === state.failing) failingWith('EIO')();
  };
  const disk: Disk = {
    ...realDisk,
    hasSpace: (_, bytes) => bytes <= state.freeBytes,
    syncFolder: async (path) => step('sync', path),
    open(path, mode) {
      const file = realDisk.open(path, mode);
      return {
        ...file,
        sync: async () => step('sync', path),
        async readAsync(into, position) {
          step('read', path);
          return (await file.readAsync(into, position)) - Number(state.readsShort);
        },
      };
    },
  };
  return Object.assign(state, disk);
}

/** Opens a store with one empty volume. */
async function setUp(t: TestContext) {
  const folder = fs.mkdtempSync(join(tmpdir(), 'lockholm-volume-store-'));
  t.after(() => fs.rmSync(folder, { recursive: true }));
  const disk = watchedDisk(folder);
  const fatal: unknown[] = [];
  const open = () => VolumeStore.open(folder, { disk, onFatal: (error) => fatal.push(error) });
  const store = await open();
  await store.create(volume);
  return { store, disk, fatal, open, path: (name = '') => join(folder, 'pool', name) };
}
const imageOf = async (store: VolumeStore, id = 'vol') => (await store.lease(id)).image;

test('a new map is durable before its name, and a block before the map that names it', async (t) => {
  const { store, disk } = await setUp(t);
  assert.deepEqual(disk.steps, ['sync .', 'sync pool/vol.map.new', 'sync pool']);
  const image = await imageOf(store);
  disk.steps = [];
  write(image);
  await image.pool.commit();
  assert.deepEqual(disk.steps, ['sync pool/slots-0', 'sync pool', 'sync pool/vol.map']);
});

test('a start makes the names and maps durable that a killed process has left in the page cache', async (t) => {
  const { disk, open } = await setUp(t);
  disk.steps = [];
  await imageOf(await open());
  for (const step of ['sync pool', 'sync pool/vol.map']) assert.ok(disk.steps.includes(step), step);
});

test('after a failed sync a pool acknowledges nothing', async (t) => {
  const { store, disk, fatal } = await setUp(t);
  const image = await imageOf(store);
  write(image);
  for (const failing of ['sync pool/slots-0', '']) {
    disk.failing = failing;
    await assert.rejects(image.pool.commit(), /cannot be written/);
  }
  assert.equal(fatal.length, 1);
});

test('a snapshot whose map cannot be written leaves no image, file or charge', async (t) => {
  const { store, disk, path } = await setUp(t);
  disk.failing = 'sync pool/snap.map.new';
  await assert.rejects(store.clone({ ...snapshot, writer: { account: ACCOUNT } }), { code: 'EIO' });
  assert.deepEqual([store.ids, fs.readdirSync(path()), store.writers.accounts], [['vol'], ['vol.map'], []]);
});

test('a pool stays closed while one of its maps cannot be read, and that is not called damage', async (t) => {
  const { store, disk } = await setUp(t);
  await store.create({ ...volume, id: 'other' });
  disk.failing = 'read pool/other.map';
  await assert.rejects(store.lease('vol'), { code: 'EIO' });
  assert.deepEqual(store.damage, []);
});

test('a map that can be read only in part is damaged, also in a pool that is already open', async (t) => {
  const { store, disk } = await setUp(t);
  await store.clone(snapshot);
  disk.readsShort = true;
  await assert.rejects(store.lease('snap'), /snap\.map is damaged \(it cannot be read to its end/);
});

test('wrong sizes, and the id of an image in another pool, are refused', async (t) => {
  const { store } = await setUp(t);
  for (const size of [0, SIZE + 1, MAX_IMAGE_SIZE + BLOCK_SIZE]) {
    await assert.rejects(store.create({ ...volume, id: 'new', size }), /multiple of 512 KiB/);
    await assert.rejects(store.clone({ ...snapshot, size }), /multiple of 512 KiB/);
  }
  await assert.rejects(store.clone({ ...snapshot, size: BLOCK_SIZE }), /cannot be smaller/);
  await store.create({ ...volume, id: 'snap', pool: 'another' });
  await assert.rejects(store.clone(snapshot), { code: 'exists' });
});

test('a frozen image refuses every change, and a removed one every access', async (t) => {
  const { store } = await setUp(t);
  const image = await imageOf(store);
  write(image);
  await store.clone(snapshot);
  const frozen = await imageOf(store, 'snap');
  await store.remove('vol');
  for (const [each, code] of [
    [frozen, 'state'],
    [image, 'not-found'],
  ] as const) {
    assert.throws(() => write(each), { code });
    assert.throws(() => each.zero(0, BLOCK_SIZE, asStored, 'free'), { code });
    assert.throws(() => each.update({ size: 2 * SIZE }), { code });
  }
  assert.throws(() => image.read(0, Buffer.alloc(1), asStored), { code: 'not-found' });
});

test('a call that waits behind the removal of its image does not bring the pool back', async (t) => {
  const { store, disk, path } = await setUp(t);
  const { paused, reached, resume } = pauseAt(realDisk, 'remove');
  disk.remove = paused.remove;
  const removal = store.remove('vol');
  await reached;
  const late = store.lease('vol');
  resume();
  await Promise.all([removal, assert.rejects(late, { code: 'not-found' })]);
  assert.equal(fs.existsSync(path()), false);
});

test('a full disk refuses images and new blocks, but no overwrite or discard', async (t) => {
  const { store, disk } = await setUp(t);
  const image = await imageOf(store);
  write(image);
  disk.freeBytes = 0;
  await assert.rejects(store.create({ ...volume, id: 'new' }), { code: 'full' });
  await assert.rejects(store.clone(snapshot), { code: 'full' });
  assert.throws(() => write(image, 1), { code: 'full' });
  write(image);
  image.zero(BLOCK_SIZE, 100, asStored, 'free');
  assert.equal(image.map.blocks, 1);
});

test('the default share limits blocks and maps, unless the account has a limit of its own', async (t) => {
  const { store, disk } = await setUp(t);
  const image = await imageOf(store);
  image.writer = ACCOUNT;
  const clone = (otherBytes?: number) =>
    store.clone({ ...snapshot, writer: { account: ACCOUNT, ...(otherBytes && { otherBytes }) } });
  disk.freeBytes = BLOCK_SIZE;
  await assert.rejects(clone(2 ** 30), { code: 'over-share', message: /It holds/ });
  assert.throws(() => write(image), { code: 'over-share' });
  disk.freeBytes = 10 * PAGE_SIZE;
  await assert.rejects(clone(1), { code: 'over-share', message: /The block maps/ });
  await clone();
  disk.freeBytes = BLOCK_SIZE;
  write(image);
});

test('a start finds the charges again, and a map whose payer was lost goes to its next writer', async (t) => {
  const { store, open, path } = await setUp(t);
  write(await imageOf(store), 0);
  await store.create({ ...volume, id: 'paid' });
  await store.close();
  fs.writeFileSync(path('paid.map.payer'), '');
  const second = await open();
  write(Object.assign(await imageOf(second, 'paid'), { writer: ACCOUNT }));
  await second.close();
  for (const { writers } of [second, await open()])
    assert.deepEqual([writers.accounts, writers.bytesOf(ACCOUNT)], [[ACCOUNT], BLOCK_SIZE + 2 * PAGE_SIZE]);
  assert.deepEqual(
    fs.readdirSync(path()).filter((name) => name.includes('.payer')),
    ['paid.map.payer'],
  );
});

test('an image that was used recently is not read again, and a store can be closed twice', async (t) => {
  const { store, disk } = await setUp(t);
  (await store.lease('vol'))[Symbol.dispose]();
  disk.steps = [];
  await store.lease('vol');
  assert.deepEqual(disk.steps, []);
  await Promise.all([store.close(), store.close()]);
});

test('blocks are prefetched only after reads have been slow', async (t) => {
  const image = await imageOf((await setUp(t)).store);
  write(image);
  assert.equal(image.prefetch(0, 1), undefined);
  let reads = 0;
  t.mock.method(performance, 'now', () => 10 * reads++);
  for (const offset of [0, 1]) image.read(offset, Buffer.alloc(1), asStored);
  assert.notEqual(await image.prefetch(0, 1), undefined);
});

test('a real file reports a short read, its removal, and a sync that the system refuses', async (t) => {
  const { path } = await setUp(t);
  const file = realDisk.open(path('vol.map'), 'existing');
  const device = realDisk.open('/dev/null', 'existing');
  for (const each of [file, device]) t.after(each.close);
  assert.throws(() => file.read(Buffer.alloc(PAGE_SIZE), 1), /too short/);
  fs.rmSync(path('vol.map'));
  await assert.rejects(file.sync(), /was removed/);
  if (process.platform === 'linux') await assert.rejects(device.sync(), { code: 'EINVAL' });
});

const header = { size: SIZE, encrypted: false, frozen: false, version: 1 };
const setSlot = (map: BlockMap, slot: number) => map.set(0, { slot, version: 1 }, () => undefined);

test('a map that is cut short, repeats a page or has an impossible header is refused', () => {
  const map = new BlockMap(encodeHeader(header));
  setSlot(map, 1);
  const file = map.copy(header);
  for (const [bytes, message] of [
    [Buffer.alloc(0), /cut short/],
    [file.subarray(0, -1), /cut short/],
    [Buffer.concat([file, file.subarray(PAGE_SIZE)]), /occurs twice/],
    [encodeHeader({ ...header, size: 1 }), /its header/],
    [encodeHeader({ ...header, version: 0 }), /its header/],
  ] as const)
    assert.throws(() => new BlockMap(bytes), { name: 'DamagedMap', message });
});

test('the end of a commit does not undo a change of the map that was made meanwhile', () => {
  const map = new BlockMap(encodeHeader(header));
  setSlot(map, 1);
  const changes = map.takeChanges();
  setSlot(map, 2);
  map.confirm(changes);
  assert.equal(map.get(0)?.slot, 2);
});
