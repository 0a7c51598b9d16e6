/**
 * Run with the folder of a small file system: the room of a pack is given back while there is less and less
 * of it for the copy. Prints one line of JSON.
 */
import { randomBytes } from 'node:crypto';
import { readdirSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { readSmallFile } from '../../../../src/s3/content/file-bytes.ts';
import { Packs } from '../../../../src/s3/content/packs.ts';
import { fill } from './disk.ts';

const disk = process.argv[2] ?? '';
const ballast = join(disk, 'ballast');
const folder = join(disk, 'packs');
const KIB = 1024;

const packs = await Packs.open(folder);
const bodies = Array.from({ length: 130 }, () => randomBytes(60_000));
const all = bodies.map((body) => ({ body, ...packs.add(body) }));
for (const { place, durable } of all) await durable.then(() => packs.settle(place));
await packs.close();
const closed = await Packs.open(folder);
const [pack = ''] = await closed.closed();
// One after another: copied at once.
const kept = all.slice(-14);
const places = kept.map(({ place }) => place);
const whole = () =>
  kept.every(({ body, place }) => readSmallFile(closed.path(place), place.at, place.size).equals(body));

const outcomes: unknown[] = [];
for (const free of [0, 4, 100, 600, 1500]) {
  fill(ballast);
  truncateSync(ballast, statSync(ballast).size - free * KIB);
  const outcome = await closed.keepOnly(pack, places).then(
    () => 'given back',
    (error) => error.code,
  );
  outcomes.push([free, outcome, whole(), readdirSync(folder).length]);
}
await closed.close();
console.log(JSON.stringify(outcomes));
