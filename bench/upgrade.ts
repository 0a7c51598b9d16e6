/**
 * Measures the pause of an upgrade, on one server with a backup, while a client keeps uploading. It upgrades
 * from the working tree to the next version that the tests define (test/support/next-version.ts). It runs on
 * Linux, and fails if an acknowledged upload is lost. Usage: npm run bench -- upgrade [--objects N]
 *
 * The working tree stores one object under SSE-KMS, and the others are copies (copied-objects.ts). It then
 * serves them, so its stop is part of the pause.
 */
import assert from 'node:assert/strict';
import { mkdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { databasePath } from '../src/base/files/data-files.ts';
import { lockholmMain } from '../test/support/environment.ts';
import { writeNextProgram } from '../test/support/next-version.ts';
import { startProcess } from '../test/support/server.ts';
import { createTemporaryFolder } from '../tools/bootstrap/temporary-folder.ts';
import { credentialsIn } from './contenders/lockholm.ts';
import { addCopies, scatteredName } from './copied-objects.ts';
import { runToEnd } from './harness/child.ts';
import { cpuSeconds } from './harness/cpu.ts';
import { benchPath } from './harness/paths.ts';
import { call, s3Message, send } from './harness/requests.ts';
import { freePort } from './harness/server.ts';

const { values } = parseArgs({ options: { objects: { type: 'string', default: '1000000' } } });
const objects = Number(values.objects);
const BUCKET = 'many';
const RETRY_MS = 100;
const PROGRESS_EVERY = 100_000;

mkdirSync(benchPath('.cache'), { recursive: true });
using folder = createTemporaryFolder(benchPath('.cache', 'upgrade-'));
const data = join(folder.path, 'data');
const repository = join(folder.path, 'repository');
const next = { program: writeNextProgram(join(folder.path, 'next')) };
await runToEnd(process.execPath, [lockholmMain, 'backup', 'init', repository]);

const port = await freePort();
const start = (release = {}) =>
  startProcess({ ...release, data, listen: `127.0.0.1:${port}`, args: ['--backup', repository] });
let server = await start();
await using _running = { [Symbol.asyncDispose]: async () => void (await server.stop()) };
const target = { port, credentials: credentialsIn(data) };

const s3 = async (method: string, name: string, headers = {}, body = '') =>
  text(await send(target, s3Message(method, `/${BUCKET}/${name}`, headers), Buffer.from(body)));
/** Stores an object whose content is its name. */
const put = (name: string) => s3('PUT', name, { 'x-amz-server-side-encryption': 'aws:kms' }, name);
const databaseSize = (): string => `${Math.round(statSync(databasePath(data)).size / 2 ** 20)} MiB`;

async function untilItWorks(work: () => Promise<unknown>): Promise<void> {
  for (;;)
    try {
      return void (await work());
    } catch {
      await delay(RETRY_MS);
    }
}

/** Returns the CPU time of all servers so far, in seconds. */
function serversCpu(): number {
  const { user, system } = process.cpuUsage();
  return (cpuSeconds(process.pid) ?? Number.NaN) - (user + system) / 1e6;
}

async function measure<T>(phase: string, work: () => Promise<T>): Promise<T> {
  const [began, cpu] = [performance.now(), serversCpu()];
  const result = await work();
  const seconds = (performance.now() - began) / 1000;
  console.log(`${phase}: ${seconds.toFixed(1)} s, with ${(serversCpu() - cpu).toFixed(1)} s of CPU`);
  return result;
}

/** Resolves once the server has used less than 3 % of a core for ten seconds. */
async function untilIdle(): Promise<void> {
  for (let before = -Infinity; serversCpu() - before >= 0.3; await delay(10_000)) before = serversCpu();
}

function* idsOfCopies(): Generator<string> {
  for (let index = 1; index < objects; index += 1) {
    if (index % PROGRESS_EVERY === 0) console.error(`Copying objects: ${index} done`);
    yield `${BUCKET}/${scatteredName(index)}`;
  }
}

/** Uploads before, during and after `event`. Returns the names of the objects, and the longest pause. */
async function underWriter(event: () => Promise<void>) {
  const names: string[] = [];
  let [longestMs, last] = [0, performance.now()];
  const write = async () => {
    const name = `written-${names.length}`;
    await untilItWorks(() => put(name));
    names.push(name);
    [longestMs, last] = [Math.max(longestMs, performance.now() - last), performance.now()];
  };
  let isOver = false;
  const writing = async () => {
    for (; !isOver; await delay(RETRY_MS)) await write();
  };
  await write();
  await Promise.all([
    writing(),
    event().finally(() => {
      isOver = true;
    }),
  ]);
  await write();
  return { names, longestMs };
}

await s3('PUT', '');
await put(scatteredName(0));
await server.stop();
await addCopies(data, `${BUCKET}/${scatteredName(0)}`, idsOfCopies());
console.log(`${objects} objects, in a database of ${databaseSize()}`);
server = await measure('for comparison, a start of this version', start);
// A listing of folders verifies a row of each, so the server accepts the copies.
assert.match(await s3('GET', '?delimiter=/&prefix=exports/'), /customer-1\//);
// The ledger does not count the copies yet, which the server would report as damage.
await runToEnd(process.execPath, [lockholmMain, 'admin', 'storage', 'usage', '--recount', '--data', data]);
// Background work, such as the backup, would delay the stop.
await untilIdle();

const { names, longestMs } = await underWriter(async () => {
  await measure('stop of this version', () => server.stop());
  server = await measure('first start of the next version', () => start(next));
  await measure('from then until a new key is accepted', () =>
    untilItWorks(() => call(target, 'CreateKey', {})),
  );
});
for (const name of names) assert.equal(await s3('GET', name), name);
console.log(`${names.length} uploads, at most ${(longestMs / 1000).toFixed(1)} s apart, and none is lost`);
console.log(`The database now has ${databaseSize()}.`);
