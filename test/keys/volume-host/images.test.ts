import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { VolumeClient } from '../../../src/keys/volume-host/client.ts';
import { BLOCK_SIZE } from '../../../src/keys/volume-host/layout.ts';
import { openLocalVolumes } from '../../../src/keys/volume-host/local.ts';
import { NbdClient } from '../../support/nbd-client.ts';
import { attachImage } from '../../support/volume-host.ts';
import { vector, writeVectorPool } from './vector.ts';

const data = mkdtempSync(join(tmpdir(), 'lockholm-images-'));
let local = await openLocalVolumes(data);
after(async () => {
  await local[Symbol.asyncDispose]();
  rmSync(data, { recursive: true });
});
async function restart(meanwhile?: () => void): Promise<void> {
  await local[Symbol.asyncDispose]();
  meanwhile?.();
  local = await openLocalVolumes(data);
}

const call: VolumeClient['call'] = (name, request) => local.client.call(name, request);
const key = randomBytes(64);
const TIB = 2 ** 40;
const path = (...names: string[]) => join(data, 'volumes', ...names);
const space = (pool: string) =>
  readdirSync(path(pool)).reduce((sum, name) => sum + 512 * statSync(path(pool, name)).blocks, 0);
const create = (id: string, pool = id) => call('create', { id, pool, size: TIB, encrypted: true });
const snapshot = (id: string, source: string) => call('clone', { id, source, frozen: true });
const write = (id: string, index: number, fill: string) =>
  call('writeBlock', { id, index, key, data: Buffer.alloc(BLOCK_SIZE, fill) });
const blocksOf = async (id: string) => (await call('listBlocks', { id, from: 0, limit: 100 })).blocks;
async function assertBlock(id: string, index: number, fill: string, dataKey = key): Promise<void> {
  const block = await call('readBlock', { id, index, key: dataKey });
  assert.ok(Buffer.alloc(BLOCK_SIZE, fill).equals(block.data), `block ${index} of ${id}`);
}

test('a write of a block that a later one has overtaken changes nothing', async () => {
  const id = 'snap-overtaken';
  await create(id);
  for (const sequence of [3, 2, 1])
    await call('writeBlock', { id, index: 0, key, sequence, data: Buffer.alloc(BLOCK_SIZE, `${sequence}`) });
  await assertBlock(id, 0, '3');
  await call('remove', { id });
});

test('a repair reaches the images that share the block, and is refused once one of them has written it', async () => {
  const [id, volume, index] = ['snap-repaired', 'vol-repaired', 0];
  await create(volume);
  await write(volume, index, 'good');
  const good = (await call('readStored', { id: volume, index })).data;
  await write(volume, index, 'bad');
  await snapshot(id, volume);
  const request = { id, index, data: good, sharers: [volume] };
  for (const wrong of [{ id: volume }, { index: 1 }, { data: good.subarray(1) }])
    await assert.rejects(call('repairStored', { ...request, ...wrong }), { code: 'refused' });
  await call('repairStored', request);
  await restart();
  for (const each of [id, volume]) await assertBlock(each, index, 'good');
  await write(volume, index, 'new');
  await assert.rejects(call('repairStored', { ...request, data: Buffer.alloc(BLOCK_SIZE) }), {
    code: 'state',
  });
  await assertBlock(id, index, 'good');
  for (const each of [id, volume]) await call('remove', { id: each });
});

test('an empty volume of 1 TiB takes one page, and its files never hold plaintext', async () => {
  await create('thin');
  assert.equal(statSync(path('thin', 'thin.map')).size, 512);
  assert.deepEqual(readdirSync(path('thin')), ['thin.map']);
  await write('thin', TIB / BLOCK_SIZE - 1, 'confidential');
  assert.ok(space('thin') < 2 * BLOCK_SIZE);
  assert.equal(readFileSync(path('thin', 'slots-0')).includes('confidential'), false);
  await assert.rejects(write('thin', TIB / BLOCK_SIZE, 'a'), { code: 'refused' });
  for (const size of [2 * TIB, TIB]) await call('grow', { id: 'thin', size });
  await restart();
  await assertBlock('thin', TIB / BLOCK_SIZE - 1, 'confidential');
  await assertBlock('thin', TIB / BLOCK_SIZE, '\0');
});

test('a snapshot shares blocks, never changes and outlives its volume; repeated messages change nothing', async () => {
  await Promise.all([create('a'), create('a')]);
  for (const index of [0, 1, 99]) await write('a', index, 'old');
  await Promise.all([snapshot('a1', 'a'), snapshot('a1', 'a')]);
  for (const index of [1, 50]) await write('a', index, 'new');
  await call('writeStored', { id: 'a', index: 99, data: Buffer.alloc(0) });
  await Promise.all([create('a'), snapshot('a1', 'a'), snapshot('a2', 'a')]);
  await assert.rejects(create('a', 'another'), { code: 'exists' });
  await assert.rejects(write('a1', 0, 'new'), { code: 'state' });
  await assert.rejects(attachImage(local.client, 'a1', key), { code: 'state' });
  assert.equal((await call('describe', { id: 'a' })).poolBlocks, 5);
  assert.deepEqual(await call('listChanges', { first: 'a1', second: 'a2', from: 0, limit: 2 }), {
    blocks: [
      { index: 1, inFirst: true, inSecond: true },
      { index: 50, inFirst: false, inSecond: true },
    ],
    next: 99,
  });
  await Promise.all(['a', 'a', 'a2'].map((id) => call('remove', { id })));
  for (const index of [0, 1, 99]) await assertBlock('a1', index, 'old');
  if (process.platform === 'linux') assert.ok(space('a') < 4 * BLOCK_SIZE);
  await call('remove', { id: 'a1' });
  await assert.rejects(blocksOf('a1'), { code: 'not-found' });
  assert.equal(existsSync(path('a')), false);
});

test('a changed block has a new version even if the earlier snapshot is gone', async () => {
  await create('b');
  for (const index of [0, 1]) await write('b', index, 'old');
  await snapshot('b1', 'b');
  const before = await blocksOf('b1');
  await call('remove', { id: 'b1' });
  await restart();
  await write('b', 1, 'new');
  assert.deepEqual(
    (await blocksOf('b')).map(({ version }, at) => version === before[at]?.version),
    [true, false],
  );
});

test('blocks are copied under another key, or in their stored form without one', async () => {
  for (const id of ['c', 'c-copy', 'c-restored']) await create(id);
  await call('create', { id: 'c-plain', pool: 'c-plain', size: TIB, encrypted: false });
  await write('c', 7, 'text');
  await call('freeze', { id: 'c' });
  const source = { source: 'c', sourceKey: key, from: 0 };
  const targetKey = randomBytes(64);
  assert.deepEqual(await call('copyBlocks', { ...source, target: 'c-copy', targetKey }), {});
  await assertBlock('c-copy', 7, 'text', targetKey);
  await assert.rejects(call('copyBlocks', { ...source, target: 'c-plain' }), { code: 'refused' });
  await call('writeStored', {
    id: 'c-restored',
    index: 7,
    ...(await call('readStored', { id: 'c', index: 7 })),
  });
  await assertBlock('c-restored', 7, 'text');
});

test('an encrypted image is never used without a key, and ids cannot name other files', async () => {
  await create('d');
  for (const wrong of [undefined, randomBytes(32), Buffer.alloc(64)])
    await assert.rejects(attachImage(local.client, 'd', wrong), { code: 'refused' });
  await assert.rejects(create('d1', '../outside'), { code: 'refused' });
});

test('an attached volume stays open while many other images come and go', async () => {
  await create('e');
  using nbd = await NbdClient.open(await attachImage(local.client, 'e', key));
  for (let count = 0; count < 20; count++) await snapshot(`e${count}`, 'e').then(() => blocksOf(`e${count}`));
  await nbd.write(0, Buffer.of(1));
  assert.deepEqual(await blocksOf('e0'), []);
});

test('a damaged map is reported, stops only its image, and can be repaired', async () => {
  for (const id of ['f', 'f1']) await create(id, 'f').then(() => write(id, 0, id));
  const intact = readFileSync(path('f', 'f.map'));
  await restart(() => writeFileSync(path('f', 'f.map'), Buffer.from(intact).fill(1, 523, 524)));
  await assert.rejects(blocksOf('f'), /f\.map is damaged/);
  assert.match((await call('status', {})).problems.join(), /f\.map is damaged/);
  await write('f1', 1, 'later');
  await restart(() => writeFileSync(path('f', 'f.map'), intact));
  await assertBlock('f', 0, 'f');
});

test('slots that were cut off are not given to another image', async () => {
  for (const id of ['g', 'g1']) await create(id, 'g').then(() => write(id, 0, id));
  await restart(() => truncateSync(path('g', 'slots-0'), BLOCK_SIZE));
  await assert.rejects(blocksOf('g1'), /blocks are missing/);
  await assert.rejects(write('g', 1, 'g'), /cut short/);
  await call('remove', { id: 'g1' });
  await restart();
  await write('g', 1, 'g');
});

test('the vector of the format is read, and its sector is written again', async () => {
  await restart(() => writeVectorPool(path('vector')));
  using nbd = await NbdClient.open(await attachImage(local.client, 'vector', vector.key));
  assert.equal(nbd.size, vector.size);
  assert.deepEqual(await nbd.read(vector.sector * 4096, 8192), Buffer.concat([vector.plaintext], 8192));
  const before = readFileSync(path('vector', 'slots-0'));
  await nbd.write(vector.sector * 4096, vector.plaintext);
  assert.ok(readFileSync(path('vector', 'slots-0')).equals(before));
});

test('a map from before a capture is not compared with it, however the volume is used afterwards', async () => {
  const file = path('counted', 'counted.map');
  const compare = (first: string, second = 'counted') =>
    call('listChanges', { first, second, from: 0, limit: 10 });
  await create('counted');
  await snapshot('backup-first', 'counted');
  const older = readFileSync(file);
  await write('counted', 0, 'a');
  await snapshot('backup-second', 'counted');
  await call('clone', { id: 'restored', source: 'backup-second', frozen: false });
  await restart();
  for (const id of ['counted', 'restored']) assert.deepEqual((await compare('backup-second', id)).blocks, []);

  await restart(() => writeFileSync(file, older));
  await write('counted', 0, 'b');
  await snapshot('snap-of-older', 'counted');
  await assert.rejects(compare('backup-second'), { code: 'state' });
  assert.equal((await compare('backup-first')).blocks.length, 1);
});
