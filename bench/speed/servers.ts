/** Starts the servers that the speed benchmark compares. */
import { assertDefined } from '../../src/base/ids.ts';
import { lockholmMain } from '../../test/support/environment.ts';
import { localKms } from '../contenders/local-kms.ts';
import { prepareTransit, vault } from '../contenders/vault.ts';
import { otherBucket, SSE_S3_HEADERS } from '../groups/s3.ts';
import { minioWithTls, seaweedFsWithTls } from '../groups/s3-tls.ts';
import type { Contender } from '../harness/contender.ts';
import { BUCKET, deploy } from '../harness/deployment.ts';
import { s3Message, send, type Target } from '../harness/requests.ts';
import { logProgress, Workbench } from '../harness/workbench.ts';
import { encryptsWith, makeKey, PLAINTEXT_BYTES, signedRequests } from '../harness/workload.ts';
import { PRODUCTION, WITHOUT_BACKUP } from './results.ts';
import { type PreparedLoad, S3Client } from './s3-client.ts';
import { type Address, cycle, during, sendAll } from './send.ts';

export interface MeasuredServer {
  readonly name: string;
  /** The process whose CPU time counts, with its descendants. */
  readonly pid: number;
  readonly encrypt?: (connections: number, seconds: number) => Promise<PreparedLoad>;
  readonly s3?: S3Client;
  readonly waitForBackup?: () => Promise<void>;
}

const encryptLoad =
  (address: Address, serialize: () => Promise<readonly Buffer[]>) =>
  async (connections: number, seconds: number): Promise<PreparedLoad> => {
    const requests = (await serialize()).map((first) => ({ first }));
    return () => sendAll(address, connections, during(seconds, cycle(requests)));
  };

async function kmsEncryptLoad(target: Target) {
  const inputs = encryptsWith(await makeKey(target));
  return encryptLoad(target, () => signedRequests(target, 'Encrypt', inputs));
}

/** Starts all servers with empty data folders, and registers their cleanup with `closing`. */
export async function startServers(closing: AsyncDisposableStack): Promise<MeasuredServer[]> {
  // The workbench only starts and stops servers here, so its options select nothing.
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
  closing.defer(() => bench.close());

  const startLockholm = async (name: string, backup: 'none' | 'directory'): Promise<MeasuredServer> => {
    logProgress(`${name}: a server from lockholm init`);
    const { pid, target, waitForBackup } = await deploy(closing, lockholmMain, backup);
    return { name, pid, encrypt: await kmsEncryptLoad(target), s3: new S3Client(target), waitForBackup };
  };
  const startVault = async (): Promise<MeasuredServer> => {
    const server = await bench.start(vault);
    const request = await prepareTransit(server, PLAINTEXT_BYTES);
    return { name: 'Vault', pid: server.pid, encrypt: encryptLoad(server, async () => [request]) };
  };
  const startLocalKms = async (): Promise<MeasuredServer> => {
    const { pid, port, folder } = await bench.start(localKms);
    const credentials = assertDefined(localKms.credentials, 'credentials')(folder);
    return { name: 'local-kms', pid, encrypt: await kmsEncryptLoad({ port, credentials }) };
  };
  const startObjectStore = async (name: string, contender: Contender): Promise<MeasuredServer> => {
    const bucket = await otherBucket(contender, bench);
    if (bucket === undefined) throw new Error(`${name} did not start: ${bench.skipped[contender.name]}`);
    (await send(bucket.target, s3Message('PUT', `/${BUCKET}`))).resume();
    return { name, pid: bucket.pid, s3: new S3Client(bucket.target, SSE_S3_HEADERS) };
  };

  return [
    await startLockholm(PRODUCTION, 'directory'),
    await startLockholm(WITHOUT_BACKUP, 'none'),
    await startVault(),
    await startLocalKms(),
    await startObjectStore('MinIO', minioWithTls),
    await startObjectStore('SeaweedFS', seaweedFsWithTls),
  ];
}
