/**
 * Starts the measured servers with empty data folders. Each function registers its cleanup with `closing`.
 */
import { randomBytes } from 'node:crypto';
import { assertDefined } from '../../src/base/ids.ts';
import { lockholmMain } from '../../test/support/environment.ts';
import { localKms } from '../contenders/local-kms.ts';
import { lockholmForTests } from '../contenders/lockholm.ts';
import { prepareSigning, prepareTransit, vault } from '../contenders/vault.ts';
import { otherBucket, SSE_S3_HEADERS } from '../groups/s3.ts';
import { minioWithTls, seaweedFsWithTls } from '../groups/s3-tls.ts';
import type { Contender } from '../harness/contender.ts';
import { BUCKET, deploy, type Storage } from '../harness/deployment.ts';
import { call, s3Message, send, type Target } from '../harness/requests.ts';
import { logProgress, Workbench } from '../harness/workbench.ts';
import { encryptsWith, makeKey, PLAINTEXT_BYTES, signedRequests } from '../harness/workload.ts';
import { DEVELOPMENT, PRODUCTION, WITH_SSE_KMS, WITHOUT_BACKUP } from './results.ts';
import { S3Client } from './s3-client.ts';
import { type Address, cycle, type PreparedLoad, prepareLoad } from './send.ts';

export type KeyOperation = 'Encrypt' | 'Sign' | 'Verify';
type KeyLoad = (operation: KeyOperation, connections: number, seconds: number) => Promise<PreparedLoad>;

export interface MeasuredServer {
  readonly name: string;
  /** The process whose CPU time counts, with its descendants. */
  readonly pid: number;
  readonly kms?: KeyLoad;
  readonly s3?: S3Client;
  readonly waitForBackup?: () => Promise<void>;
}

export interface LockholmServer extends Required<MeasuredServer> {
  /** The application's role, as which `kms` and `s3` send their requests. `s3` uses SSE-KMS. */
  readonly role: Target;
  readonly kmsAsRoot: KeyLoad;
}

/** Stands for the SHA-256 digest of a message. */
const DIGEST = randomBytes(32).toString('base64');

const keyLoad =
  (address: Address, serialize: (operation: KeyOperation) => Promise<readonly Buffer[]>): KeyLoad =>
  async (operation, connections, seconds) => {
    const requests = (await serialize(operation)).map((first) => ({ first }));
    return prepareLoad(address, connections, seconds, cycle(requests));
  };

/** Creates KMS keys as `owner`, and returns the load with which `caller` uses them. */
async function prepareKms(owner: Target, caller: Target): Promise<KeyLoad> {
  const KeyId = await makeKey(owner, { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' });
  const sign = { KeyId, Message: DIGEST, MessageType: 'DIGEST', SigningAlgorithm: 'ECDSA_SHA_256' };
  const { Signature } = await call(caller, 'Sign', sign);
  const inputs = {
    Encrypt: encryptsWith(await makeKey(owner)),
    Sign: [sign],
    Verify: [{ ...sign, Signature }],
  };
  return keyLoad(caller, (operation) => signedRequests(caller, operation, inputs[operation]));
}

/** The workbench only starts and stops servers here, so its options select nothing. */
export function openWorkbench(closing: AsyncDisposableStack): Workbench {
  const bench = new Workbench({
    seconds: 0,
    rounds: 0,
    connections: [],
    operations: [],
    sizes: [],
    only: [],
    against: undefined,
    json: false,
  });
  return closing.adopt(bench, () => bench.close());
}

/** Starts the build of Lockholm whose main file is `program`. */
export async function startLockholm(
  closing: AsyncDisposableStack,
  name: string,
  program: string,
  storage: Storage,
): Promise<LockholmServer> {
  logProgress(`${name}: a server from lockholm init`);
  const { pid, root, role, waitForBackup } = await deploy(closing, program, storage);
  const kms = await prepareKms(root, role);
  const kmsAsRoot = await prepareKms(root, root);
  return { name, pid, role, kms, kmsAsRoot, s3: new S3Client(role), waitForBackup };
}

async function startVault(closing: AsyncDisposableStack): Promise<MeasuredServer> {
  const server = await openWorkbench(closing).start(vault);
  const Encrypt = await prepareTransit(server, PLAINTEXT_BYTES);
  const requests = { Encrypt, ...(await prepareSigning(server, DIGEST)) };
  return { name: 'Vault', pid: server.pid, kms: keyLoad(server, async (operation) => [requests[operation]]) };
}

/** Starts a server of the KMS API that is meant for tests. It has no TLS, and one caller. */
async function startTestServer(
  closing: AsyncDisposableStack,
  name: string,
  contender: Contender,
): Promise<MeasuredServer> {
  const { pid, port, folder } = await openWorkbench(closing).start(contender);
  const target = { port, credentials: assertDefined(contender.credentials, 'credentials')(folder) };
  return { name, pid, kms: await prepareKms(target, target) };
}

/** SeaweedFS sometimes stays busy after its start, and `otherBucket` then rejects it. */
const START_ATTEMPTS = 3;

async function startObjectStore(
  closing: AsyncDisposableStack,
  name: string,
  contender: Contender,
): Promise<MeasuredServer> {
  const bench = openWorkbench(closing);
  for (let attempt = 1; attempt <= START_ATTEMPTS; attempt++) {
    const bucket = await otherBucket(contender, bench);
    if (bucket !== undefined) {
      (await send(bucket.target, s3Message('PUT', `/${BUCKET}`))).resume();
      return { name, pid: bucket.pid, s3: new S3Client(bucket.target, SSE_S3_HEADERS) };
    }
    await bench.close();
  }
  throw new Error(`${name} did not start: ${bench.skipped[contender.name]}`);
}

/** Starts all servers that the speed benchmark compares. */
export async function startServers(closing: AsyncDisposableStack): Promise<MeasuredServer[]> {
  const production = await startLockholm(closing, PRODUCTION, lockholmMain, { backup: 'directory' });
  const noBackup = await startLockholm(closing, WITHOUT_BACKUP, lockholmMain, { backup: 'none' });
  const { pid, waitForBackup } = production;
  return [
    { ...production, s3: new S3Client(production.role, SSE_S3_HEADERS) },
    { name: WITH_SSE_KMS, pid, waitForBackup, s3: production.s3 },
    { name: WITHOUT_BACKUP, pid: noBackup.pid, s3: new S3Client(noBackup.role, SSE_S3_HEADERS) },
    await startVault(closing),
    await startTestServer(closing, DEVELOPMENT, lockholmForTests),
    await startTestServer(closing, 'local-kms', localKms),
    await startObjectStore(closing, 'MinIO', minioWithTls),
    await startObjectStore(closing, 'SeaweedFS', seaweedFsWithTls),
  ];
}
