/**
 * Fills the small file system at the path of the argument with a volume. It exits with 0 if the volume
 * behaves.
 */
import assert from 'node:assert/strict';
import { globSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { BLOCK_SIZE } from '../../../src/keys/volume-host/layout.ts';
import { openLocalVolumes } from '../../../src/keys/volume-host/local.ts';
import { NbdClient, TRIM, WRITE } from '../../support/nbd-client.ts';
import { attachImage, newVolume } from '../../support/volume-host.ts';

const [, , data = ''] = process.argv;
const ENOSPC = 28;
const block = (index: number) => Buffer.alloc(BLOCK_SIZE, `block ${index}`);
const first = await openLocalVolumes(data);
const volume = await newVolume(first.client, 2 ** 30);
const nbd = await NbdClient.open(volume);
const write = async (index: number) => (await nbd.request(WRITE, index * BLOCK_SIZE, block(index))).error;
await write(0);
await first.client.call('clone', { id: 'snapshot', source: volume.id, frozen: true });
let count = 1;
while ((await write(count)) === 0) count += 1;
assert.match((await first.client.call('status', {})).problems.join(), /no space/);

// The volume has left a reserve, which another program now uses up.
writeFileSync(join(data, 'filler'), Buffer.alloc(2 ** 21));
assert.throws(() => writeFileSync(join(data, 'filler'), Buffer.alloc(2 ** 24)), { code: 'ENOSPC' });
assert.deepEqual([await write(count), await write(0), await write(1)], [ENOSPC, ENOSPC, 0]);
await assert.rejects(first.client.call('clone', { id: 'refused', source: volume.id, frozen: true }), {
  code: 'full',
});
await first.client.call('remove', { id: 'snapshot' });
assert.equal((await nbd.request(TRIM, (count - 2) * BLOCK_SIZE, 2 * BLOCK_SIZE)).error, 0);
rmSync(join(data, 'filler'));
assert.equal(await write(count - 2), 0);
await first[Symbol.asyncDispose]();

await using second = await openLocalVolumes(data);
using reader = await NbdClient.open(await attachImage(second.client, volume.id, volume.key));
const expected = Buffer.concat(
  Array.from({ length: count - 1 }, (_, index) => block(index)),
  (count + 1) * BLOCK_SIZE,
);
assert.ok((await reader.read(0, expected.length)).equals(expected));
assert.deepEqual(
  globSync('**/*.map', { cwd: data }).map((path) => basename(path, '.map')),
  [volume.id],
);
