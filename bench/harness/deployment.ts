/** A server as `lockholm init` deploys it, with TLS and a bucket that uses SSE-KMS. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { request } from 'node:http';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { findOperatorSocket } from '../../src/operator/socket.ts';
import { authorityPath } from '../../src/operator/tls/authority-files.ts';
import type { BucketSettings } from '../../src/platform/bucket/settings.ts';
import type { OperatorOutput } from '../../src/platform/service/operator/api.ts';
import { bucketFlags } from '../../test/support/buckets.ts';
import { freeAddress } from '../../test/support/free-address.ts';
import { startNginx } from '../../test/support/nginx.ts';
import {
  type ProductionServer,
  sdkSettings,
  startProductionServer,
} from '../../test/support/production-server.ts';
import { assumeApplicationRole } from './application-role.ts';
import type { Lockholm } from './lockholm.ts';
import { newFolder } from './paths.ts';
import { BUCKET, type Target } from './requests.ts';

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

/** `pids` begins with the supervisor, and includes nginx. `target` calls as the root user. */
export interface Deployment extends Lockholm {
  /** A session of the application's role. */
  readonly role: Target;
  /** The configuration file. */
  readonly config: string;
  /** The backup's folder, if it is in a directory. */
  readonly repository: string;
  readonly seal: string;
  /** Resolves when the backup, if there is one, has all content. Rejects if the backup reports a problem. */
  waitForBackup(): Promise<void>;
}

/** Calls `GetStatus` without the command line's client, which may refuse another commit's data folder. */
async function getStatus(data: string): Promise<OperatorOutput<'GetStatus'>> {
  const socketPath = await findOperatorSocket(data);
  const call = request({ socketPath, method: 'POST', path: '/GetStatus', agent: false }).end('{}');
  const [response] = await once(call, 'response');
  assert.equal(response.statusCode, 200);
  return (await json(response)) as OperatorOutput<'GetStatus'>;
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
  const server = await startProductionServer(flags.join(' '), { program, hasBackup });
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
  const agent = new Agent({ keepAlive: true });
  const target = { port: Number(new URL(endpoint).port), credentials: server.credentials, ca, agent };
  const env = {
    HOME: newFolder(),
    AWS_ACCESS_KEY_ID: server.credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: server.credentials.secretAccessKey,
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_DEFAULT_REGION: settings.region,
    AWS_ENDPOINT_URL: endpoint,
    AWS_CA_BUNDLE: caFile,
  };

  return {
    pids: nginx === undefined ? [server.pid] : [server.pid, nginx.pid],
    target,
    role: { ...target, credentials },
    data: server.data,
    config: server.config,
    repository: join(server.config, '../../backup'),
    seal: join(server.credentialsFile, '../seal'),
    command: (...args) => ({ program: process.execPath, args: [program, ...args], env }),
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
  };
}
