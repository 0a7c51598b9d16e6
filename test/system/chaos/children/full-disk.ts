/**
 * Run with the folder of a small file system: a server on it runs out of space, is started again without
 * space, and gets space back. Prints one line of JSON.
 */
import { rmSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { KMS, KMSServiceException, LimitExceededException } from '@aws-sdk/client-kms';
import { callOperator } from '../../../../src/cli/client/operator-client.ts';
import { startServer } from '../../../support/server.ts';
import { readCredentials } from '../../clients/environment.ts';
import { fill, healthy, waitForReaction } from './disk.ts';

const disk = process.argv[2] ?? '';
const data = join(disk, 'data');
const ballast = join(disk, 'ballast');
/** Events of more calls than the journal has made room for. */
const TRIES = 150;
/** Room for many events, and less than a server needs to call itself well. */
const LITTLE = 2 * 1024 * 1024;

const statuses = new Map<string, number>();
const overQuota = new Set<number>();
const acknowledged: string[] = [];
const ciphertexts: (Uint8Array | undefined)[] = [];
let kms: KMS;
let KeyId: string | undefined;

async function attempt(number: number): Promise<boolean> {
  try {
    const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext: Buffer.from('plain') });
    ciphertexts.push(CiphertextBlob);
    const AliasName = `alias/disk-${number}`;
    await kms.createAlias({ AliasName, TargetKeyId: KeyId });
    acknowledged.push(AliasName);
    return true;
  } catch (error) {
    const status = error instanceof KMSServiceException ? error.$metadata.httpStatusCode : String(error);
    // The key still works, and the rest of the disk is reserved for that.
    if (error instanceof LimitExceededException) overQuota.add(number);
    else statuses.set(String(status), (statuses.get(String(status)) ?? 0) + 1);
    return false;
  }
}

async function health(endpoint: string): Promise<unknown> {
  const response = await fetch(`${endpoint}/healthz`);
  return [response.status, ((await response.json()) as { reason?: string }).reason];
}

/** Returns the error of `lockholm status` once its small event no longer fits into the last block. */
async function refusalOfStatus(): Promise<string | undefined> {
  for (let calls = 0; calls < 100; calls += 1) {
    const refusal = await callOperator(data, 'GetStatus', {}).then(
      () => undefined,
      (error: Error) => error.message,
    );
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}

let server = await startServer({ data });
const { endpoint } = server;
try {
  const credentials = readCredentials(server.credentialsFile);
  kms = new KMS({ endpoint, region: 'us-east-1', credentials, maxAttempts: 1 });
  KeyId = (await kms.createKey({})).KeyMetadata?.KeyId;
  for (let i = 0; i < 10; i += 1) await attempt(i);
  const before = acknowledged.length;

  fill(ballast);
  for (let i = 100; i < 100 + TRIES; i += 1) await attempt(i);
  const whileFull = await health(endpoint);
  const grown = acknowledged.length - before;
  const toldWhileFull = await refusalOfStatus();
  truncateSync(ballast, statSync(ballast).size - LITTLE);
  const onlyUsesKey = await waitForReaction(
    'a call that is served although the quota is exceeded',
    async () => !(await attempt(299)) && overQuota.has(299),
  );
  const withLittleRoom = await health(endpoint);
  const { DiskProblem: diskProblem } = await callOperator(data, 'GetStatus', {});
  rmSync(ballast);
  const recovers = await healthy(endpoint);
  const worksAgain = await attempt(300);

  fill(ballast);
  for (let i = 400; i < 410; i += 1) await attempt(i);
  await server.kill();
  // The end of the server may have freed a few blocks.
  fill(`${ballast}-2`);
  server = await startServer({ data, listen: new URL(endpoint).host });
  await kms.decrypt({ CiphertextBlob: ciphertexts[0] });
  await kms.deleteAlias({ AliasName: acknowledged.shift() });
  rmSync(ballast);
  const healthyInTheEnd = await healthy(endpoint);
  const lastWorks = await attempt(500);

  const listed = new Set<string | undefined>();
  for (const alias of (await kms.listAliases({ KeyId, Limit: 100 })).Aliases ?? [])
    listed.add(alias.AliasName);
  const lost = acknowledged.filter((name) => !listed.has(name));
  let opened = 0;
  for (const CiphertextBlob of ciphertexts)
    if (Buffer.from((await kms.decrypt({ CiphertextBlob })).Plaintext ?? []).toString() === 'plain')
      opened += 1;
  console.log(
    JSON.stringify({
      before,
      grown,
      statuses: Object.fromEntries(statuses),
      whileFull,
      toldWhileFull,
      withLittleRoom,
      onlyUsesKey,
      diskProblem,
      recovers,
      worksAgain,
      healthyInTheEnd,
      lastWorks,
      lost,
      unopened: ciphertexts.length - opened,
    }),
  );
  kms.destroy();
} finally {
  const code = await server.stop();
  if (code !== 0) process.exitCode = 3;
}
