/**
 * Times `lockholm backup retrieve` for one object among many, all of which are in one snapshot. Usage:
 * npm run bench -- retrieve [--objects N] [--bytes N]
 */
import { randomBytes } from 'node:crypto';
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { callOperator } from '../src/cli/client/operator-client.ts';
import { BucketConnection, type WriteRequest } from '../src/cli/commands/migrate/objects/connection.ts';
import { lockholm } from '../test/support/command-line.ts';
import { startProcess } from '../test/support/server.ts';
import { credentialsIn } from './contenders/lockholm.ts';

const CONNECTIONS = 64;
const { values } = parseArgs({
  options: { objects: { type: 'string', default: '1000000' }, bytes: { type: 'string', default: '1024' } },
});
const objects = Number(values.objects);
const body = randomBytes(Number(values.bytes));
using folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-retrieve-'));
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
const bucket = new BucketConnection<WriteRequest>(
  'destination',
  endpoint,
  'many',
  new AbortController().signal,
);
try {
  await bucket.fetch({ method: 'PUT' });
  let next = 0;
  const connection = async () => {
    while (next < objects) await bucket.fetch({ method: 'PUT', key: String(next++), body });
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, connection));
  await callOperator(data, 'PruneBackup', {});
  const at = new Date().toISOString();
  const key = String(objects >> 1);
  await bucket.fetch({ method: 'DELETE', key });
  const began = performance.now();
  await run('backup', 'retrieve', `s3://many/${key}`, '--at', at, '--data', data, '--backup', repository);
  const seconds = (performance.now() - began) / 1000;
  console.log(`one object among ${objects} of ${body.length} bytes: ${seconds.toFixed(1)} s`);
} finally {
  bucket.close();
  await server.stop();
}
