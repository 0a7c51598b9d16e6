/**
 * Measures `lockholm backup retrieve` for one object among many, all of which are in one snapshot. It runs on
 * Linux, and fails if the object does not come back. Usage:
 * npm run bench -- retrieve [--objects N] [--bytes N]
 *
 * All objects are uploaded through the API, because the command also reads the audit log, which has an entry
 * for each upload. Copies (copied-objects.ts) would leave that cost out.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempDisposableSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { callOperator } from '../src/cli/client/operator-client.ts';
import {
  BucketConnection,
  type ReadRequest,
  type WriteRequest,
} from '../src/cli/commands/migrate/objects/connection.ts';
import { lockholm } from '../test/support/command-line.ts';
import { processesOf } from '../test/support/processes.ts';
import { startProcess } from '../test/support/server.ts';
import { credentialsIn } from './contenders/lockholm.ts';
import { cpuSeconds, peakMibOfProcess } from './harness/cpu.ts';
import { benchPath } from './harness/paths.ts';

const CONNECTIONS = 128;
const PROGRESS_EVERY = 50_000;
const SAMPLE_MS = 500;
const { values } = parseArgs({
  options: { objects: { type: 'string', default: '1000000' }, bytes: { type: 'string', default: '1024' } },
});
const objects = Number(values.objects);
const body = randomBytes(Number(values.bytes));
mkdirSync(benchPath('.cache'), { recursive: true });
using folder = mkdtempDisposableSync(benchPath('.cache', 'retrieve-'));
const data = join(folder.path, 'data');
const repository = join(folder.path, 'repository');

async function run(...args: string[]): Promise<void> {
  const { code, stdout, stderr } = await lockholm(args);
  if (code !== 0) throw new Error(stdout + stderr);
}

await run('backup', 'init', repository);
const server = await startProcess({ data, args: ['--backup', repository] });
const credentials = credentialsIn(data);
const endpoint = {
  url: new URL(server.endpoint),
  region: 'us-east-1',
  ca: undefined,
  credentials: async () => credentials,
};
const bucket = new BucketConnection<ReadRequest | WriteRequest>(
  'destination',
  endpoint,
  'many',
  new AbortController().signal,
);

async function fill(): Promise<void> {
  await bucket.fetch({ method: 'PUT' });
  let next = 0;
  const connection = async () => {
    while (next < objects) {
      if (next % PROGRESS_EVERY === 0) console.error(`Storing objects: ${next} done`);
      await bucket.fetch({ method: 'PUT', key: String(next++), body });
    }
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, connection));
}

/** Returns the CPU seconds of all commands so far, including the processes that they have started. */
function commandsCpu(): number {
  const { user, system } = process.cpuUsage();
  const [all = Number.NaN, live = Number.NaN] = [cpuSeconds(process.pid), cpuSeconds(server.pid)];
  return all - live - (user + system) / 1e6;
}

/** Returns the peak memory of the running command's largest process, in MiB. */
function commandPeakMib(): number {
  const live = new Set([server.pid, ...processesOf(server.pid, 'main')]);
  const peaks = processesOf(process.pid, 'main')
    .filter((pid) => !live.has(pid))
    .map((pid) => {
      try {
        return peakMibOfProcess(pid) || 0;
      } catch {
        return 0; // The process has exited.
      }
    });
  return Math.max(0, ...peaks);
}

async function measureRetrieval(key: string, at: string): Promise<void> {
  const [began, cpu] = [performance.now(), commandsCpu()];
  let mib = 0;
  using _sampling = setInterval(() => {
    mib = Math.max(mib, commandPeakMib());
  }, SAMPLE_MS);
  await run('backup', 'retrieve', `s3://many/${key}`, '--at', at, '--data', data, '--backup', repository);
  const seconds = (performance.now() - began) / 1000;
  console.log(
    `one object among ${objects} of ${body.length} bytes: ${seconds.toFixed(1)} s, ` +
      `${(commandsCpu() - cpu).toFixed(1)} s of CPU, and ${mib} MiB in the largest process`,
  );
}

try {
  await fill();
  console.error('Taking a snapshot');
  await callOperator(data, 'PruneBackup', {});
  const at = new Date().toISOString();
  const key = String(objects >> 1);
  await bucket.fetch({ method: 'DELETE', key });
  console.error('Retrieving one object');
  await measureRetrieval(key, at);
  assert.deepEqual(await bucket.fetch({ method: 'GET', key }), body);
} finally {
  bucket.close();
  await server.stop();
}
