/**
 * Measures what the background scrub costs a busy server. It fills a server that has a backup, and then keeps
 * it busy with reads, in turns with and without a pass of the scrub. It runs on Linux, and takes about seven
 * minutes. The CPU time includes all processes of the server, also those that have ended.
 *
 * The scrub works first and pauses afterwards, for half a minute after it has started a process. A short turn
 * therefore counts work without its pause.
 * Usage: npm run bench -- scrub [--objects N] [--turns N] [--seconds N]
 */
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { initRepository } from '../src/backup/repository/folder.ts';
import { callOperator } from '../src/cli/client/operator-client.ts';
import { s3Caller } from '../test/s3/s3-raw.ts';
import { succeeded } from '../test/support/any-service.ts';
import { startProcess } from '../test/support/server.ts';
import { readCredentials } from '../test/system/clients/environment.ts';
import { createTemporaryFolder } from '../tools/bootstrap/temporary-folder.ts';
import { cpuSeconds } from './harness/cpu.ts';

const CONNECTIONS = 16;
const { values } = parseArgs({
  options: {
    objects: { type: 'string', default: '10000' },
    turns: { type: 'string', default: '2' },
    seconds: { type: 'string', default: '90' },
  },
});
const objects = Number(values.objects);
using folder = createTemporaryFolder(join(tmpdir(), 'lockholm-scrub-'));
const data = join(folder.path, 'data');
const repository = join(folder.path, 'repository');
await initRepository(repository, 'bench');
const start = () => startProcess({ data, args: ['--backup', repository] });
let server = await start();
const credentials = readCredentials(server.credentialsFile);

/** Keeps all connections busy until `next` returns no request. */
async function send(next: () => readonly [method: string, path: string, body?: Buffer] | undefined) {
  const s3 = s3Caller(server);
  const connection = async () => {
    for (let request = next(); request !== undefined; request = next())
      succeeded(await s3(request[0], request[1], { credentials, body: request[2] ?? '' }));
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, connection));
}

async function read(seconds: number) {
  const [began, cpu] = [performance.now(), cpuSeconds(server.pid) ?? 0];
  let calls = 0;
  await send(() =>
    performance.now() - began < 1000 * seconds ? ['GET', `/bench/${1 + (calls++ % 99)}`] : undefined,
  );
  return { calls, cpu: (cpuSeconds(server.pid) ?? 0) - cpu };
}

const sums = { without: { calls: 0, cpu: 0 }, with: { calls: 0, cpu: 0 } };
async function measure(turn: keyof typeof sums): Promise<void> {
  const { calls, cpu } = await read(Number(values.seconds));
  sums[turn] = { calls: sums[turn].calls + calls, cpu: sums[turn].cpu + cpu };
}

try {
  succeeded(await s3Caller(server)('PUT', '/bench'));
  // One object in a hundred has a file of its own.
  const bodies = { small: Buffer.alloc(4096), large: Buffer.alloc(1024 * 1024) };
  let left = objects;
  await send(() =>
    left-- > 0 ? ['PUT', `/bench/${left}`, left % 100 ? bodies.small : bodies.large] : undefined,
  );
  while ((await callOperator(data, 'GetStatus', {})).Backup.IncompletePoints !== 0) await delay(500);
  await server.stop();
  server = await start();
  await read(5);
  for (let turn = 0; turn < Number(values.turns); turn++) {
    await measure('without');
    await callOperator(data, 'StartScrub', { InBackground: true });
    await measure('with');
    const { IsRunning, Checks } = await callOperator(data, 'DescribeScrub', {});
    if (!IsRunning) throw new Error('the scrub has ended within a turn, so use more objects');
    console.log(Checks.map(({ Name, Items }) => `${Name}: ${Items}`).join(', '));
    if (turn + 1 === Number(values.turns)) break;
    // The next turn must run without the scrub, so finish the pass at full speed.
    await callOperator(data, 'StartScrub', {});
    while ((await callOperator(data, 'DescribeScrub', {})).IsRunning) await delay(500);
  }
} finally {
  await server.stop();
}
const percent = (ratio: number): string => `${(100 * (ratio - 1)).toFixed(1)} %`;
const cpuPerCall = ({ calls, cpu }: typeof sums.with): number => cpu / calls;
console.log(
  `calls: ${sums.without.calls} without the scrub, ${sums.with.calls} with it: ${percent(sums.with.calls / sums.without.calls)}`,
);
console.log(`CPU time for each call: ${percent(cpuPerCall(sums.with) / cpuPerCall(sums.without))}`);
