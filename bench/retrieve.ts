/**
 * Measures `lockholm backup retrieve` for one object among many, all of which are in one snapshot. It runs on
 * Linux, and fails if the object does not come back. Usage:
 * npm run bench -- retrieve [--objects N] [--bytes N]
 *
 * The retrieved object is uploaded, and the others are copies of it (copied-objects.ts), so `--bytes` can be
 * at most 64 KiB. The command also reads the whole audit log, so each copy gets the entry of an upload
 * (copied-uploads.ts).
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { S3 } from '@aws-sdk/client-s3';
import { callOperator } from '../src/cli/client/operator-client.ts';
import { lockholm } from '../test/support/command-line.ts';
import { processesOf } from '../test/support/processes.ts';
import { startProcess, type TestServer } from '../test/support/server.ts';
import { createTemporaryFolder } from '../tools/bootstrap/temporary-folder.ts';
import { credentialsIn } from './contenders/lockholm.ts';
import { addCopies } from './copied-objects.ts';
import { addUploadEntries } from './copied-uploads.ts';
import { cpuSeconds, peakMibIfRunning } from './harness/cpu.ts';
import { benchPath } from './harness/paths.ts';
import { logProgress } from './harness/workbench.ts';

const PROGRESS_EVERY = 100_000;
const POLL_MS = 1000;
const { values } = parseArgs({
  options: { objects: { type: 'string', default: '1000000' }, bytes: { type: 'string', default: '1024' } },
});
const objects = Number(values.objects);
const Body = randomBytes(Number(values.bytes));
const keyOf = (index: number): string => `object-${String(index).padStart(9, '0')}`;
const Bucket = 'many';
/** The object to retrieve is in the middle of the snapshot. */
const Key = keyOf(objects >> 1);

mkdirSync(benchPath('.cache'), { recursive: true });
using folder = createTemporaryFolder(benchPath('.cache', 'retrieve-'));
const data = join(folder.path, 'data');
const repository = join(folder.path, 'repository');

async function run(...args: string[]): Promise<void> {
  const { code, stdout, stderr } = await lockholm(args);
  if (code !== 0) throw new Error(stdout + stderr);
}

async function withServer(
  args: string[],
  work: (s3: S3, server: TestServer) => Promise<void>,
): Promise<void> {
  await using closing = new AsyncDisposableStack();
  const server = closing.adopt(await startProcess({ data, args }), async (open) => void (await open.stop()));
  const { endpoint } = server;
  const s3 = new S3({
    endpoint,
    region: 'us-east-1',
    credentials: credentialsIn(data),
    forcePathStyle: true,
  });
  closing.defer(() => s3.destroy());
  await work(s3, server);
}

function* otherKeys(step: string, prefix = ''): Generator<string> {
  for (let index = 0; index < objects; index += 1) {
    if (index % PROGRESS_EVERY === 0) logProgress(`${step}: ${index} done`);
    if (keyOf(index) !== Key) yield prefix + keyOf(index);
  }
}

async function fill(): Promise<void> {
  await withServer([], async (s3) => {
    await s3.createBucket({ Bucket });
    await s3.putObject({ Bucket, Key, Body });
  });
  await addCopies(data, `${Bucket}/${Key}`, otherKeys('Copying objects', `${Bucket}/`));
  await addUploadEntries(data, Key, otherKeys('Writing the audit log'));
  logProgress('Counting the copies, and adding their entries to the Merkle tree');
  await withServer([], async () => {
    await run('admin', 'storage', 'usage', '--recount', '--data', data);
    await callOperator(data, 'CreateCheckpoint', {});
  });
}

/** Resolves when the repository has a snapshot with all content. */
async function waitForSnapshot(): Promise<void> {
  for (; ; await delay(POLL_MS)) {
    const { NewestPoint, IncompletePoints } = (await callOperator(data, 'GetStatus', {})).Backup;
    if (NewestPoint !== undefined && IncompletePoints === 0) return;
  }
}

/** Returns the CPU seconds of all child processes so far, except for the running server. */
function commandsCpu(server: TestServer): number {
  const { user, system } = process.cpuUsage();
  const [all = Number.NaN, live = Number.NaN] = [cpuSeconds(process.pid), cpuSeconds(server.pid)];
  return all - live - (user + system) / 1e6;
}

/** Returns the peak memory of the running command's largest process, in MiB. */
function commandPeakMib(server: TestServer): number {
  const live = new Set([server.pid, ...processesOf(server.pid, 'main')]);
  const peaks = processesOf(process.pid, 'main')
    .filter((pid) => !live.has(pid))
    .map(peakMibIfRunning);
  return Math.max(0, ...peaks);
}

async function measureRetrieval(server: TestServer, at: string): Promise<void> {
  const [began, cpu] = [performance.now(), commandsCpu(server)];
  let mib = 0;
  using _sampling = setInterval(() => {
    mib = Math.max(mib, commandPeakMib(server));
  }, POLL_MS);
  await run(
    'backup',
    'retrieve',
    `s3://${Bucket}/${Key}`,
    '--at',
    at,
    '--data',
    data,
    '--backup',
    repository,
  );
  const seconds = (performance.now() - began) / 1000;
  console.log(
    `one object among ${objects} of ${Body.length} bytes: ${seconds.toFixed(1)} s, ` +
      `${(commandsCpu(server) - cpu).toFixed(1)} s of CPU, and ${mib} MiB in the largest process`,
  );
}

await fill();
logProgress('Taking the snapshot');
await run('backup', 'init', repository);
await withServer(['--backup', repository], async (s3, server) => {
  await waitForSnapshot();
  const at = new Date().toISOString();
  await s3.deleteObject({ Bucket, Key });
  logProgress('Retrieving the object');
  await measureRetrieval(server, at);
  const retrieved = await s3.getObject({ Bucket, Key });
  assert.deepEqual(Buffer.from((await retrieved.Body?.transformToByteArray()) ?? []), Body);
});
