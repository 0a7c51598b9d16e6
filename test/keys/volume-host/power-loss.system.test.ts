/** The real store on a model of a disk. LOCKHOLM_FUZZ=50 runs it for longer. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { isDiskFull } from '../../../src/base/outage.ts';
import { BLOCK_SIZE } from '../../../src/keys/volume-host/layout.ts';
import { cipherOf } from '../../../src/keys/volume-host/store/cipher.ts';
import type { Image } from '../../../src/keys/volume-host/store/image.ts';
import { VolumeStore } from '../../../src/keys/volume-host/store/store.ts';
import { type Random, rounds, seeded } from '../../support/random.ts';
import { ModelDisk } from './model-disk.ts';

const cipher = cipherOf({ encrypted: true }, randomBytes(64));
/** The cells are 512 bytes each: two in one sector and one in the next, in blocks on two pages of the map. */
const offsets = [0, 1, 42].flatMap((block) => [0, 2048, 4096].map((within) => block * BLOCK_SIZE + within));
const ZEROS = '\0'.repeat(512);
const VOLUMES = ['vol-a', 'vol-b'];

interface Cell {
  readonly offset: number;
  /** Everything that was written. The cell may hold any value from the index `acknowledged` on. */
  readonly values: string[];
  acknowledged: number;
}
interface Expected {
  exists: 'yes' | 'maybe' | 'no';
  readonly cells: readonly Cell[];
}
interface Run {
  readonly store: VolumeStore;
  readonly images: Map<string, Expected>;
  readonly random: Random;
  readonly isAlive: () => boolean;
}

const readCell = (image: Image, offset: number): string => {
  const bytes = Buffer.alloc(512);
  image.read(offset, bytes, cipher);
  return bytes.toString('latin1');
};
const cellsOf = (read: (offset: number) => string): Cell[] =>
  offsets.map((offset) => ({ offset, values: [read(offset)], acknowledged: 0 }));

async function change({ random, isAlive }: Run, image: Image, cells: readonly Cell[]): Promise<void> {
  const { offset } = random.pick(cells);
  const block = offset - (offset % BLOCK_SIZE);
  const value = random.below(4) === 0 ? ZEROS : randomBytes(512).toString('latin1');
  if (value === ZEROS) image.zero(block, BLOCK_SIZE, cipher, 'free');
  else image.write(offset, Buffer.from(value, 'latin1'), cipher);
  const changed = cells
    .filter((cell) =>
      value === ZEROS ? cell.offset - (cell.offset % BLOCK_SIZE) === block : cell.offset === offset,
    )
    .map((cell) => ({ cell, index: cell.values.push(value) - 1 }));
  const committed = image.pool.commit().then(() => {
    for (const { cell, index } of isAlive() ? changed : []) cell.acknowledged = index;
  });
  if (random.below(2)) await committed;
}

async function step(run: Run, source: string, image: Image): Promise<void> {
  const { store, images, random } = run;
  if (random.below(4) > 0) return change(run, image, images.get(source)?.cells ?? []);
  const id = `${source}-snap-${random.below(2)}`;
  const found = store.ids.includes(id) ? images.get(id) : undefined;
  const expected: Expected = {
    exists: 'maybe',
    cells: found?.cells ?? cellsOf((offset) => readCell(image, offset)),
  };
  images.set(id, expected);
  await (found ? store.remove(id) : store.clone({ id, source, frozen: true }));
  expected.exists = found ? 'no' : 'yes';
}

async function work(run: Run, id: string): Promise<void> {
  const { image } = await run.store.lease(id);
  while (run.isAlive())
    await step(run, id, image).catch((error) => isDiskFull(error) || Promise.reject(error));
}

async function verify(store: VolumeStore, images: Run['images'], where: string): Promise<void> {
  for (const [id, { exists, cells }] of images) {
    assert.notEqual(exists, store.ids.includes(id) ? 'no' : 'yes', `${where}: the existence of ${id}`);
    if (!store.ids.includes(id)) continue;
    using lease = await store.lease(id);
    for (const { offset, values, acknowledged } of cells)
      assert.ok(values.includes(readCell(lease.image, offset), acknowledged), `${where}: ${id} at ${offset}`);
  }
}

test('power cuts, kills and full disks lose no acknowledged write, change no snapshot and show no foreign block', async () => {
  for (let round = 0; round < rounds(100); round++) {
    const random = seeded(`power loss ${round}`);
    const model = new ModelDisk(random);
    const images = new Map(
      VOLUMES.map((id): [string, Expected] => [id, { exists: 'yes', cells: cellsOf(() => ZEROS) }]),
    );
    for (let life = 0; ; life++) {
      const { disk, died } = model.start();
      const store = await VolumeStore.open('/', { disk, onFatal: assert.ifError });
      for (const id of life === 0 ? VOLUMES : [])
        await store.create({ id, pool: 'pool', size: 2 ** 30, encrypted: true });
      await verify(store, images, `round ${round}, life ${life}`);
      if (life === 6) break;
      let isOver = false;
      model.stepsLeft = random.below(random.pick([3, 20]));
      const run = { store, images, random, isAlive: () => !isOver && model.stepsLeft >= 0 };
      await Promise.race([died, ...VOLUMES.map((id) => work(run, id))]);
      isOver = true;
      await nextTurn();
      // Without a power cut this was `kill -9`, and unsynced writes are still in the page cache.
      if (random.below(3) > 0) model.cutPower();
    }
  }
});

test('after a failed sync, nothing is acknowledged, even if the next sync succeeds', async () => {
  const { disk } = new ModelDisk(seeded('failed sync')).start();
  const [failures, reported]: [Error[], unknown[]] = [[], []];
  const sync = async () => assert.ifError(failures.pop());
  const store = await VolumeStore.open('/', {
    disk: { ...disk, open: (path, mode) => ({ ...disk.open(path, mode), sync }) },
    onFatal: (error) => reported.push(error),
  });
  await store.create({ id: 'a', pool: 'a', size: BLOCK_SIZE, encrypted: true });
  const { image } = await store.lease('a');
  failures.push(new Error('EIO'));
  for (const offset of [0, 1]) {
    image.write(offset, Buffer.of(1), cipher);
    await assert.rejects(image.pool.commit(), /cannot be written/);
  }
  assert.equal(reported.length, 1);
});
