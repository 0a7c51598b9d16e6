/**
 * Sends one large object to SeaweedFS and reads it back, directly and through Lockholm, on Linux:
 * `npm run bench -- bucket MIB`. The target is 0.6 of the direct rate.
 *
 * The run fails if the API process needs 300 MiB.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import type { Readable } from 'node:stream';
import {
  CompleteMultipartUploadCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  GetObjectCommand,
  S3Client,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { MIB } from '../src/base/lru-cache.ts';
import { bucketFlags, startSeaweedFs } from '../test/support/buckets.ts';
import { skipWithout } from '../test/support/programs.ts';
import { startServer } from '../test/support/server.ts';
import { readCredentials } from '../test/system/clients/environment.ts';
import { peakMib } from './harness/cpu.ts';

/** The defaults of the AWS CLI. */
const PART_MIB = 8;
const PARTS_AT_ONCE = 10;
const LIMIT_MIB = 300;
const parts = Math.ceil(Number(process.argv[2] ?? 1024) / PART_MIB);
const Body = randomBytes(PART_MIB * MIB);

async function upload(s3: S3Client, target: { Bucket: string; Key: string }): Promise<void> {
  const { UploadId } = await s3.send(new CreateMultipartUploadCommand(target));
  const Parts = Array.from({ length: parts }, (_, i) => ({ PartNumber: i + 1, ETag: '' }));
  const left = Parts.values();
  const sendParts = async () => {
    for (const part of left) {
      const { PartNumber } = part;
      part.ETag =
        (await s3.send(new UploadPartCommand({ ...target, UploadId, PartNumber, Body }))).ETag ?? '';
    }
  };
  await Promise.all(Array.from({ length: PARTS_AT_ONCE }, sendParts));
  await s3.send(new CompleteMultipartUploadCommand({ ...target, UploadId, MultipartUpload: { Parts } }));
}

async function download(s3: S3Client, target: { Bucket: string; Key: string }): Promise<void> {
  let size = 0;
  for await (const chunk of (await s3.send(new GetObjectCommand(target))).Body as Readable)
    size += chunk.length;
  assert.equal(size, parts * Body.length);
}

/** Returns the rates up and down, in MiB/s. */
async function measure(endpoint: string, credentialsFile: string, pid?: number): Promise<readonly number[]> {
  const s3 = new S3Client({
    endpoint,
    region: 'us-east-1',
    credentials: readCredentials(credentialsFile),
    forcePathStyle: true,
    // Checksums in JavaScript would make the client the bottleneck.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
  });
  await s3.send(new CreateBucketCommand({ Bucket: 'bench' }));
  const rates: number[] = [];
  for (const work of [upload, download]) {
    const began = performance.now();
    await work(s3, { Bucket: 'bench', Key: 'large' });
    rates.push((parts * PART_MIB * 1000) / (performance.now() - began));
    if (pid) console.log(`Peak memory of the API process after the ${work.name}: ${peakMib(pid)} MiB`);
  }
  s3.destroy();
  return rates;
}

assert.ifError(skipWithout('weed') || undefined);
await using closing = new AsyncDisposableStack();
const store = closing.adopt(await startSeaweedFs(), (started) => started.stop());
const bucket = store.newPrefix();
const direct = await measure(store.endpoint, bucket.credentials ?? '');
const args = ['--objects', bucket.url, ...bucketFlags('objects', bucket)];
const server = closing.adopt(await startServer({ args }), async (started) => void (await started.stop()));
console.log(`Peak memory of the API process after its start: ${peakMib(server.pid)} MiB`);
const through = await measure(server.endpoint, server.credentialsFile, server.pid);
console.log(
  `| ${parts * PART_MIB} MiB | SeaweedFS, MiB/s | through Lockholm, MiB/s | share |\n|---|---|---|---|`,
);
for (const [i, name] of ['up', 'down'].entries()) {
  const [theirs = 0, ours = 0] = [direct[i], through[i]];
  console.log(`| ${name} | ${theirs.toFixed(0)} | ${ours.toFixed(0)} | ${(ours / theirs).toFixed(2)} |`);
}
if (peakMib(server.pid) >= LIMIT_MIB) process.exitCode = 1;
