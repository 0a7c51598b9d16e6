/** A server as `lockholm init` deploys it, with TLS and a bucket that uses SSE-KMS, and its stock clients. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { request } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { findOperatorSocket } from '../../src/operator/socket.ts';
import { authorityPath } from '../../src/operator/tls/authority-files.ts';
import type { BucketSettings } from '../../src/platform/bucket/settings.ts';
import type { OperatorOutput } from '../../src/platform/service/operator/api.ts';
import { bucketFlags } from '../../test/support/buckets.ts';
import { freeAddress } from '../../test/support/free-address.ts';
import { startNginx } from '../../test/support/nginx.ts';
import { processesOf } from '../../test/support/processes.ts';
import {
  type ProductionServer,
  sdkSettings,
  startProductionServer,
} from '../../test/support/production-server.ts';
import { python } from '../../test/system/clients/environment.ts';
import { assumeApplicationRole } from './application-role.ts';
import { peakMibOfProcess } from './cpu.ts';
import type { Target } from './requests.ts';

export const BUCKET = 'bench';
/** The time until a backup is complete is measured with this resolution. */
const POLL_MS = 100;

export interface Storage {
  readonly backup: 'none' | 'directory' | BucketSettings;
  /** The bucket for the objects' content, which is otherwise in the data folder. */
  readonly objects?: BucketSettings;
}

/**
 * The program that ends the clients' TLS connections. With `nginx-reencrypting`, which is the shipped server
 * block, nginx opens a second TLS connection to the server. With `nginx`, it uses plain HTTP on loopback.
 */
export type TlsEndpoint = 'server' | 'nginx-reencrypting' | 'nginx';

export interface Deployment {
  /** The supervisor, which is the ancestor of all the server's processes. */
  readonly pid: number;
  /** The master process of nginx, if clients connect to nginx. */
  readonly nginxPid: number | undefined;
  readonly root: Target;
  /** A session of the application's role, which `s3` and `copy` also use. */
  readonly role: Target;
  readonly s3: S3;
  /** Runs `aws s3 cp` with default settings. */
  copy(from: string, to: string, signal: AbortSignal): Promise<void>;
  /** Resolves when the backup, if there is one, has all content. Rejects if the backup reports a problem. */
  waitForBackup(): Promise<void>;
  /**
   * Returns the peak resident memory of the backup process since its start, or undefined without a backup.
   */
  backupPeakMib(): number | undefined;
}

/** Calls `GetStatus` without the command line's client, which refuses the data folder of commit 7c4caaadc. */
async function getStatus(data: string): Promise<OperatorOutput<'GetStatus'>> {
  const socketPath = await findOperatorSocket(data);
  const call = request({ socketPath, method: 'POST', path: '/GetStatus', agent: false }).end('{}');
  const [response] = await once(call, 'response');
  assert.equal(response.statusCode, 200);
  return (await json(response)) as OperatorOutput<'GetStatus'>;
}

/** Returns the flag of `init` for the operator's jurisdiction, which commit 7c4caaadc names differently. */
async function jurisdictionFlagOf(program: string): Promise<string> {
  const { stdout } = await promisify(execFile)(process.execPath, [program, '--version']);
  return /\b0\.6\.0\b/.test(stdout) ? '--law' : '--jurisdiction';
}

/** Puts nginx in front of a server, as docs/deployment/configuration.md describes. */
async function startProxy(server: ProductionServer, publicUrl: string, listen: string, reencrypts: boolean) {
  if (!reencrypts) {
    const { code, stderr } = await server.run('admin set tls=off');
    assert.equal(code, 0, stderr);
    await server.restart();
  }
  // The load generator calls an IP address, but nginx can verify only a host name.
  const edit = (text: string) =>
    reencrypts
      ? text.replace('proxy_ssl_name keys.example.com', 'proxy_ssl_name localhost')
      : text.replace('proxy_pass https:', 'proxy_pass http:');
  return startNginx({ publicUrl, listen, data: server.data, edit, hasOtherSite: false });
}

/** Starts the server whose main file is `program`, and registers its cleanup with `closing`. */
export async function deploy(
  closing: AsyncDisposableStack,
  program: string,
  { backup, objects }: Storage,
  tlsEndpoint: TlsEndpoint = 'server',
): Promise<Deployment> {
  const address = await freeAddress();
  const endpoint = `https://${address}`;
  const hasNginx = tlsEndpoint !== 'server';
  const listen = hasNginx ? await freeAddress() : address;
  const flags = ['--public-url', endpoint, '--listen', listen];
  if (hasNginx) flags.push('--trusted-proxies', '127.0.0.1');
  if (typeof backup === 'object') flags.push('--backup', backup.url, ...bucketFlags('backup', backup));
  if (objects !== undefined) flags.push('--objects', objects.url, ...bucketFlags('objects', objects));
  const hasBackup = backup !== 'none';
  const jurisdictionFlag = await jurisdictionFlagOf(program);
  const server = await startProductionServer(flags.join(' '), { program, hasBackup, jurisdictionFlag });
  closing.defer(server.stop);
  const nginx = hasNginx ? await startProxy(server, endpoint, listen, tlsEndpoint !== 'nginx') : undefined;
  if (nginx !== undefined) closing.defer(nginx.stop);
  const { ca, caFile } = nginx ?? { ca: server.ca, caFile: authorityPath(server.data) };
  const backupStatus = async () => (await getStatus(server.data)).Backup;
  assert.equal((await backupStatus()).Repository !== undefined, hasBackup);

  const settings = sdkSettings(endpoint, ca, server.credentials);
  const s3 = closing.adopt(new S3(settings), (client) => client.destroy());
  const kms = closing.adopt(new KMS(settings), (client) => client.destroy());
  const { KeyMetadata } = await kms.createKey({});
  const encryption = { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: KeyMetadata?.Arn } as const;
  await s3.createBucket({ Bucket: BUCKET });
  await s3.putBucketEncryption({
    Bucket: BUCKET,
    ServerSideEncryptionConfiguration: { Rules: [{ ApplyServerSideEncryptionByDefault: encryption }] },
  });
  const credentials = await assumeApplicationRole(settings, BUCKET);
  const root = { port: Number(new URL(endpoint).port), credentials: server.credentials, ca };
  const env = {
    AWS_ACCESS_KEY_ID: credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
    AWS_SESSION_TOKEN: credentials.sessionToken,
    AWS_DEFAULT_REGION: settings.region,
    AWS_ENDPOINT_URL: endpoint,
    AWS_CA_BUNDLE: caFile,
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
  };

  return {
    pid: server.pid,
    nginxPid: nginx?.pid,
    root,
    role: { ...root, credentials },
    s3: closing.adopt(new S3({ ...settings, credentials }), (client) => client.destroy()),
    async copy(from, to, signal) {
      // The `aws` script of the tests would hand the command to their long-lived Python, if they are running.
      await promisify(execFile)(python, ['-m', 'awscli', 's3', 'cp', '--no-progress', from, to], {
        env,
        signal,
      });
    },
    async waitForBackup() {
      if (!hasBackup) return;
      const since = Date.now();
      // A new key starts a recovery point at once. Otherwise, the next one could be five seconds away.
      await kms.createKey({});
      for (; ; await sleep(POLL_MS)) {
        const { Problem, NewestPoint = '', IncompletePoints } = await backupStatus();
        if (Problem !== undefined) throw new Error(`The backup has failed: ${Problem}`);
        if (Date.parse(NewestPoint) >= since && IncompletePoints === 0) return;
      }
    },
    backupPeakMib() {
      if (!hasBackup) return undefined;
      const [pid] = processesOf(server.pid, 'backup/repository/main');
      assert.ok(pid !== undefined, 'The backup process is not running.');
      return peakMibOfProcess(pid);
    },
  };
}
