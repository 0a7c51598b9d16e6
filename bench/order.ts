/**
 * Measures the time and memory of a legal order on Linux: `npm run bench -- order GIB`. The aim is under 300
 * MiB.
 */
import { randomBytes } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import { FIRST_ACCOUNT } from '../src/base/ids.ts';
import { MIB } from '../src/base/lru-cache.ts';
import { callOperator } from '../src/cli/client/operator-client.ts';
import { readArchive, waitForArchive } from '../src/cli/commands/orders/archive.ts';
import { s3Caller } from '../test/s3/s3-raw.ts';
import { element, succeeded } from '../test/support/any-service.ts';
import { establishCustodians, runApproved } from '../test/support/custodians.ts';
import { startServer, type TestServer } from '../test/support/server.ts';
import { createTemporaryFolder } from '../tools/bootstrap/temporary-folder.ts';
import { cpuSeconds, peakMib } from './harness/cpu.ts';
import { benchPath } from './harness/paths.ts';

const PART_MIB = 64;
const LIMIT_MIB = 300;

/** Stores one object under SSE-KMS. */
async function fill(server: TestServer, parts: number): Promise<void> {
  const send = s3Caller(server);
  succeeded(await send('PUT', '/bench'));
  const headers = { 'x-amz-server-side-encryption': 'aws:kms' };
  const id = element(succeeded(await send('POST', '/bench/large?uploads', { headers })), 'UploadId');
  const body = randomBytes(PART_MIB * MIB);
  let list = '';
  for (let part = 1; part <= parts; part++) {
    const reply = await send('PUT', `/bench/large?partNumber=${part}&uploadId=${id}`, { body });
    list += `<Part><PartNumber>${part}</PartNumber><ETag>${reply.headers.etag}</ETag></Part>`;
  }
  const complete = `<CompleteMultipartUpload>${list}</CompleteMultipartUpload>`;
  succeeded(await send('POST', `/bench/large?uploadId=${id}`, { body: complete }));
}

async function measure({ data, pid }: TestServer): Promise<void> {
  await establishCustodians(data);
  const order = await callOperator(data, 'OpenOrder', {
    AccountId: FIRST_ACCOUNT,
    Authority: 'Example Court',
    Jurisdiction: 'US',
    Basis: 'a benchmark',
    DocumentHash: '0'.repeat(64),
    Recipient: await identityToRecipient(await generateIdentity()),
    Scope: ['s3://bench'],
  });
  const [began, cpuBefore = 0, before] = [performance.now(), cpuSeconds(pid), peakMib(pid)];
  await runApproved(data, 'ProduceOrder', order);
  const { Bytes } = await waitForArchive(data, order.OrderId);
  const seconds = (performance.now() - began) / 1000;
  const cpu = (cpuSeconds(pid) ?? 0) - cpuBefore;
  console.log(`${Bytes / MIB} MiB in ${seconds.toFixed(1)} s and ${cpu.toFixed(1)} CPU-seconds`);
  console.log(`Peak memory of the API process: ${peakMib(pid)} MiB, and ${before} MiB before the order`);
  await Array.fromAsync(readArchive(data, order.OrderId), ({ length }) => length);
  console.log(`After the export: ${peakMib(pid)} MiB`);
  if (peakMib(pid) >= LIMIT_MIB) process.exitCode = 1;
}

mkdirSync(benchPath('.cache'), { recursive: true });
using folder = createTemporaryFolder(benchPath('.cache', 'order-'));
const parts = Math.ceil((Number(process.argv[2] ?? 5) * 1024) / PART_MIB);
// The server restarts in between, so that the peak is not that of the upload.
for (const work of [(server: TestServer) => fill(server, parts), measure]) {
  const server = await startServer({ data: join(folder.path, 'data') });
  await work(server).finally(() => server.stop());
}
