/** Stores with TLS for Lockholm's buckets. MinIO verifies CRC32, and SeaweedFS verifies only MD5. */
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { NO_PROXIES } from '../../src/base/net/proxy.ts';
import type { TestStore } from '../../test/support/buckets.ts';
import { tlsFiles } from '../contenders/tls.ts';
import { otherBucket } from '../groups/s3.ts';
import { minioWithTls, seaweedFsWithTls } from '../groups/s3-tls.ts';
import type { Contender } from '../harness/contender.ts';
import { s3Message, send } from '../harness/requests.ts';
import { openWorkbench } from '../speed/servers.ts';

const BUCKET = 'upstream';

export const TLS_STORES: ReadonlyMap<string, Contender> = new Map([
  ['minio', minioWithTls],
  ['seaweedfs', seaweedFsWithTls],
]);

/** Starts the store, registers its cleanup with `closing`, and writes its credentials into `folder`. */
export async function startTlsStore(
  closing: AsyncDisposableStack,
  contender: Contender,
  folder: string,
): Promise<Pick<TestStore, 'newPrefix'>> {
  const bench = openWorkbench(closing);
  const target = (await otherBucket(contender, bench))?.target;
  if (target === undefined) throw new Error(`The store did not start: ${bench.skipped[contender.name]}`);
  (await send(target, s3Message('PUT', `/${BUCKET}`))).resume();
  const { accessKeyId, secretAccessKey } = target.credentials;
  const credentials = join(folder, 'store-credentials');
  const profile = `[default]\naws_access_key_id = ${accessKeyId}\naws_secret_access_key = ${secretAccessKey}\n`;
  writeFileSync(credentials, profile, { mode: 0o600 });
  return {
    newPrefix: () => ({
      url: `s3://${BUCKET}/${randomUUID()}`,
      endpoint: `https://127.0.0.1:${target.port}`,
      proxies: NO_PROXIES,
      ca: tlsFiles.cert,
      credentials,
    }),
  };
}
