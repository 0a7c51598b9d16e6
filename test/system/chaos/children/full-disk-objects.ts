/**
 * Run with the folder of a small file system: S3 on it runs out of space, while objects are put and
 * overwritten, and gets space back. Prints one line of JSON.
 */
import { randomBytes } from 'node:crypto';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { s3Caller } from '../../../s3/s3-raw.ts';
import { startServer } from '../../../support/server.ts';
import { fill, healthy, waitForReaction } from './disk.ts';
import { checkReserve } from './disk-reserve.ts';

const disk = process.argv[2] ?? '';
const data = join(disk, 'data');
const ballast = join(disk, 'ballast');
/** In a pack, and in files of their own: written at once, and in batches. */
const SIZES = [1_000, 40_000, 150_000, 1_200_000];

let server = await startServer({ data });
const s3 = s3Caller(server);
await s3('PUT', '/disk');

const acknowledged = new Map<string, Buffer>();
/** The content of refused requests, keyed by object name. */
const attempted = new Map<string, Buffer[]>();
const refused: Record<string, number> = {};

async function put(name: string, size: number): Promise<boolean> {
  const body = randomBytes(size);
  const { status, code } = await s3('PUT', `/disk/${name}`, { body });
  if (status === 200) acknowledged.set(name, body);
  else {
    attempted.set(name, [...(attempted.get(name) ?? []), body]);
    refused[`${status} ${code}`] = (refused[`${status} ${code}`] ?? 0) + 1;
  }
  return status === 200;
}
const putAll = async (names: readonly string[]): Promise<number> => {
  const done = names.flatMap((name) => SIZES.map((size) => put(`${name}-${size}`, size)));
  return (await Promise.all(done)).filter(Boolean).length;
};

try {
  const first = await putAll(['a', 'b', 'c', 'd']);
  fill(ballast);
  let putWhileFull = 0;
  for (let round = 0; round < 5; round++) putWhileFull += await putAll(['a', 'b', 'new']);
  rmSync(ballast);
  const recovers = await healthy(server.endpoint);
  const putsAgain = await putAll(['c']);
  await server.kill();
  server = await startServer({ data });

  const again = s3Caller(server);
  const listed = [...(await again('GET', '/disk?list-type=2')).text.matchAll(/<Key>(.*?)<\/Key>/g)].map(
    ([, key = '']) => key,
  );
  const unlike: string[] = [];
  for (const name of new Set([...acknowledged.keys(), ...listed])) {
    const { status, bytes } = await again('GET', `/disk/${name}`);
    // A change whose event could not be written any more took effect, and is whole.
    const possible = [acknowledged.get(name), ...(attempted.get(name) ?? [])];
    if (status !== 200 || !possible.some((body) => body?.equals(bytes))) unlike.push(`${name}: ${status}`);
  }
  const strangers = listed.filter((name) => !acknowledged.has(name) && !attempted.has(name));
  const own = () =>
    readdirSync(join(data, 'objects'), { recursive: true }).filter((name) =>
      /^..\/.{32}$/.test(String(name)),
    );
  const expected = listed.filter((name) => Number(name.split('-')[1]) > 100_000).length;
  await waitForReaction('the removal of files without an object', async () => own().length === expected);
  const filesOfNobody = own().length - expected;
  await checkReserve(again, data);
  console.log(
    JSON.stringify({
      acknowledged: first,
      putWhileFull,
      refused,
      recovers,
      putsAgain,
      unlike,
      strangers,
      filesOfNobody,
    }),
  );
} finally {
  const code = await server.stop();
  if (code !== 0) process.exitCode = 3;
}
