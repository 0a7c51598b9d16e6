/**
 * Copies a bucket from MinIO to Lockholm with the copier of `lockholm migrate` and with rclone, on Linux:
 * `npm run bench -- migrate [--small N] [--large N] [--versions N] [--copy-every N]`.
 *
 * The run fails below 0.7 of rclone's rate (docs/internals/measurements.md#other-benchmarks).
 *
 * The run also fails if a million versions need 400 MiB. For those, a stub server acts as both stores. All
 * versions are listed, planned and compared, but to save time only every 25th key is copied, unless
 * `--copy-every 1` is given.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { parseArgs, promisify } from 'node:util';
import { STS } from '@aws-sdk/client-sts';
import { MIB } from '../src/base/lru-cache.ts';
import type { Store } from '../test/support/migration.ts';
import { startMinio } from '../test/support/minio.ts';
import { skipWithout } from '../test/support/programs.ts';
import { startServer } from '../test/support/server.ts';
import { readCredentials } from '../test/system/clients/environment.ts';
import { s3Of } from '../test/system/migrate/sides.ts';
import { runToEnd } from './harness/child.ts';
import type { CopierOrder, CopierResult } from './migrate-copier.ts';
import { startStandIn } from './migrate-stand-in.ts';

const MIN_SHARE = 0.7;
const LIMIT_MIB = 400;
const { values } = parseArgs({
  options: {
    small: { type: 'string', default: '8000' },
    large: { type: 'string', default: '16' },
    versions: { type: 'string', default: '1000000' },
    'copy-every': { type: 'string', default: '25' },
  },
});
/** rclone gets as many transfers as the copier uses. */
const workloads = [
  { name: '4 KiB', bucket: 'small', size: 4096, count: Number(values.small), transfers: 32 },
  { name: '64 MiB', bucket: 'large', size: 64 * MIB, count: Number(values.large), transfers: 8 },
];

async function runCopier(order: CopierOrder): Promise<CopierResult> {
  const args = [`${import.meta.dirname}/migrate-copier.ts`, JSON.stringify(order)];
  return JSON.parse((await promisify(execFile)(process.execPath, args)).stdout);
}

function fail(reason: string): void {
  console.error(reason);
  process.exitCode = 1;
}

const remote = (name: string, { endpoint, credentials }: Store) => ({
  [`RCLONE_CONFIG_${name}_TYPE`]: 's3',
  [`RCLONE_CONFIG_${name}_PROVIDER`]: 'Other',
  [`RCLONE_CONFIG_${name}_ENDPOINT`]: endpoint,
  [`RCLONE_CONFIG_${name}_ACCESS_KEY_ID`]: credentials.accessKeyId,
  [`RCLONE_CONFIG_${name}_SECRET_ACCESS_KEY`]: credentials.secretAccessKey,
});

assert.ifError(skipWithout('minio', 'rclone') || undefined);
await using closing = new AsyncDisposableStack();
const from = closing.adopt(await startMinio(), (started) => started.stop());
const server = closing.adopt(await startServer(), async (started) => void (await started.stop()));
const to = { endpoint: server.endpoint, credentials: readCredentials(server.credentialsFile) };
const { Account: toAccount = '' } = await new STS({ ...to, region: 'us-east-1' }).getCallerIdentity();
const [old, current] = [s3Of(from), s3Of(to)];

console.log('| objects | rclone, a second | migrate, a second | share | peak MiB |\n|---|---|---|---|---|');
for (const { name, bucket, size, count, transfers } of workloads) {
  await old.createBucket({ Bucket: bucket });
  for (const Bucket of [bucket, `${bucket}-rclone`]) await current.createBucket({ Bucket });
  const Body = randomBytes(size);
  const keys = Array.from({ length: count }, (_, i) => `object-${i}`).values();
  const fill = async () => {
    for (const Key of keys) await old.putObject({ Bucket: bucket, Key, Body });
  };
  await Promise.all(Array.from({ length: transfers }, fill));

  const began = performance.now();
  const args = ['copy', '--metadata', `--transfers=${transfers}`, `old:${bucket}`, `new:${bucket}-rclone`];
  // Older versions of rclone fail if the environment names a CA bundle.
  await runToEnd('rclone', args, { ...remote('OLD', from), ...remote('NEW', to), AWS_CA_BUNDLE: '' });
  const theirs = (count * 1000) / (performance.now() - began);
  const { versions, seconds, peakMib } = await runCopier({ from, to, bucket, toAccount });
  assert.equal(versions, count);
  const ours = count / seconds;
  console.log(
    `| ${count} of ${name} | ${theirs.toFixed(1)} | ${ours.toFixed(1)} | ${(ours / theirs).toFixed(2)} | ${peakMib} |`,
  );
  if (ours / theirs < MIN_SHARE)
    fail(`Objects of ${name} were copied at less than ${MIN_SHARE} of rclone's rate.`);
  if (peakMib >= LIMIT_MIB) fail(`Objects of ${name} needed ${LIMIT_MIB} MiB or more.`);
}

const [listed, step] = [Number(values.versions), Number(values['copy-every'])];
const standIn = closing.adopt(await startStandIn(listed, step), (started) => started.stop());
const both = { endpoint: standIn.endpoint, credentials: to.credentials };
const many = await runCopier({ from: both, to: both, bucket: 'source', toBucket: 'empty', toAccount });
assert.ok(many.versions >= listed / step);
console.log(
  `\nStub server: ${listed} versions listed and ${many.versions} copied in ${many.seconds.toFixed(0)} s, peak ${many.peakMib} MiB`,
);
if (many.peakMib >= LIMIT_MIB) fail(`The versions needed ${LIMIT_MIB} MiB or more.`);
