/** Stores for the tests of buckets: SeaweedFS, a second Lockholm, and a search of what they keep. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  CreateBucketCommand,
  GetObjectCommand,
  NoSuchKey,
  paginateListObjectsV2,
  S3Client,
} from '@aws-sdk/client-s3';
import { NO_PROXIES } from '../../src/base/net/proxy.ts';
import { type AwsCredentials, credentialsIn, parseSection } from '../../src/platform/bucket/aws-files.ts';
import { BucketClient } from '../../src/platform/bucket/client.ts';
import { type BucketSettings, parseBucketUrl } from '../../src/platform/bucket/settings.ts';
import { reservePorts } from './free-address.ts';
import { waitForSuccess } from './polling.ts';
import { startProcess } from './server.ts';

const BUCKET = 'upstream';
const REGION = 'us-east-1';

export interface TestStore {
  readonly endpoint: string;
  /** The AWS SDK's client, to inspect and damage the bucket. */
  readonly s3: S3Client;
  /** Returns the settings of an unused prefix in the store's bucket. */
  newPrefix(): BucketSettings;
  stop(): Promise<void>;
}

/** Creates the bucket in a store that is starting, and waits until it can be written. */
async function useStore(endpoint: string, file: string, stop: () => Promise<unknown>): Promise<TestStore> {
  const credentials = credentialsIn(parseSection(readFileSync(file, 'utf8'), 'default')) as AwsCredentials;
  const s3 = new S3Client({ endpoint, region: REGION, credentials, forcePathStyle: true });
  const store: TestStore = {
    endpoint,
    s3,
    newPrefix: () => ({
      url: `s3://${BUCKET}/${randomUUID()}`,
      endpoint,
      proxies: NO_PROXIES,
      ca: null,
      credentials: file,
    }),
    async stop() {
      s3.destroy();
      await stop();
    },
  };
  const client = new BucketClient(store.newPrefix());
  const createBucket = async () => {
    await s3.send(new CreateBucketCommand({ Bucket: BUCKET })).catch((error) => {
      if (!error.name.startsWith('BucketAlready')) throw error;
    });
    await client.checkAccess();
  };
  try {
    await waitForSuccess('the object store to have a bucket', createBucket);
  } catch (error) {
    await store.stop();
    throw error;
  }
  client.close();
  return store;
}

/** Where a store lives that keeps its data when it stops. The port comes from `reservePorts`. */
export interface StorePlace {
  readonly folder: string;
  readonly port: number;
}

/** Starts a Lockholm as the store. It needs no other program. */
export async function startLockholmStore(kept?: StorePlace): Promise<TestStore> {
  const server = await startProcess(kept && { data: kept.folder, listen: `127.0.0.1:${kept.port}` });
  return useStore(server.endpoint, server.credentialsFile, () => server.stop());
}

/**
 * Starts SeaweedFS. The file needs `await requirePrograms('weed')`. `s3Config` is the content of the file of
 * `-s3.config`.
 */
export async function startSeaweedFs(
  kept?: StorePlace,
  { s3Config, env }: { readonly s3Config?: string; readonly env?: NodeJS.ProcessEnv } = {},
): Promise<TestStore> {
  const folder = kept?.folder ?? mkdtempSync(join(tmpdir(), 'lockholm-seaweedfs-'));
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const id = 'upstream';
  const secret = randomUUID();
  const file = join(folder, 'credentials');
  writeFileSync(file, `[default]\naws_access_key_id = ${id}\naws_secret_access_key = ${secret}\n`, {
    mode: 0o600,
  });
  const port = kept?.port ?? (await reservePorts());
  const ports = ['s3', 'master', 'volume', 'filer'].map((part, i) => `-${part}.port=${port + i}`);
  const args = [
    'server',
    `-dir=${folder}`,
    '-ip=127.0.0.1',
    '-ip.bind=127.0.0.1',
    '-s3',
    '-s3.port.iceberg=0',
    '-volume.preStopSeconds=0',
  ];
  if (s3Config !== undefined) {
    writeFileSync(join(folder, 's3.json'), s3Config);
    args.push('-s3.config=s3.json');
  }
  const sizes = ['-master.volumeSizeLimitMB=1024', '-volume.max=100', '-master.raftHashicorp'];
  for (let attempt = 1; ; attempt++) {
    const child = spawn('weed', [...args, ...ports, ...sizes], {
      cwd: folder,
      stdio: 'ignore',
      env: { ...env, PATH: process.env.PATH, AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret },
    });
    const exited = once(child, 'exit');
    process.once('exit', () => child.kill('SIGKILL'));
    const store = await useStore(`http://127.0.0.1:${port}`, file, async () => {
      child.kill(kept ? 'SIGTERM' : 'SIGKILL');
      await exited;
      if (!kept) rmSync(folder, { recursive: true, force: true });
    });
    // A new attempt begins with an empty folder, which a kept store must not get.
    if (kept || attempt === WEED_ATTEMPTS || !(await isSpinning(child.pid))) return store;
    child.kill('SIGKILL');
    await exited;
    for (const name of readdirSync(folder))
      if (!['credentials', 's3.json'].includes(name)) rmSync(join(folder, name), { recursive: true });
  }
}

const WEED_ATTEMPTS = 4;

/**
 * Whether a process that has no work uses a fifth of a core. On a busy machine, SeaweedFS 4.18 sometimes
 * starts with an endless exchange between its S3 server and its master, which slows down all other tests.
 */
async function isSpinning(pid: number | undefined): Promise<boolean> {
  const path = `/proc/${pid}/stat`;
  if (!existsSync(path)) return false;
  const hundredthsOfCpu = () => {
    const [user, system] = readFileSync(path, 'utf8').split(' ').slice(13, 15);
    return Number(user) + Number(system);
  };
  const before = hundredthsOfCpu();
  await sleep(1000);
  return hundredthsOfCpu() - before >= 20;
}

/** Returns the flags of `lockholm` for a bucket: `--NAME-endpoint` and so on, without `--NAME` itself. */
export const bucketFlags = (name: string, { endpoint, ca, credentials }: BucketSettings): string[] => [
  ...[`--${name}-endpoint`, endpoint],
  ...(ca === null ? [] : [`--${name}-ca`, ca]),
  ...(credentials === null ? [] : [`--${name}-credentials`, credentials]),
];

/**
 * Returns the forms in which a secret would be recognisable: as it is, in hex, and in base64 at each
 * alignment.
 */
function formsOf(secret: Buffer): Buffer[] {
  const aligned = [0, 1, 2].map((skip) =>
    secret.subarray(skip, secret.length - ((secret.length - skip) % 3)),
  );
  const texts = aligned.flatMap((bytes) => [bytes.toString('base64'), bytes.toString('base64url')]);
  return [secret, ...[secret.toString('hex'), ...texts].map((text) => Buffer.from(text))];
}

/**
 * Searches the keys, metadata and content under a prefix for secrets of at least 8 bytes. Returns a line for
 * each find. It fails if the prefix is empty.
 */
export async function searchBucket(
  { s3 }: TestStore,
  { url }: BucketSettings,
  secrets: readonly (string | Buffer)[],
): Promise<string[]> {
  const { bucket: Bucket, prefix: Prefix } = parseBucketUrl(url);
  const wanted = secrets.map((secret) => ({ secret, forms: formsOf(Buffer.from(secret)) }));
  const found: string[] = [];
  let objects = 0;
  for await (const page of paginateListObjectsV2({ client: s3 }, { Bucket, Prefix })) {
    for (const { Key } of page.Contents ?? []) {
      const object = await s3.send(new GetObjectCommand({ Bucket, Key })).catch((error: unknown) => {
        // A running server may delete an object after it was listed.
        if (!(error instanceof NoSuchKey)) throw error;
      });
      if (object === undefined) continue;
      const { Body, Metadata, ContentType } = object;
      const head = Buffer.from(JSON.stringify([Key, Metadata, ContentType]));
      const seen = Buffer.concat([head, (await Body?.transformToByteArray()) ?? Buffer.alloc(0)]);
      objects++;
      for (const { secret, forms } of wanted)
        if (forms.some((form) => seen.includes(form)))
          found.push(`${Key} has ${String(secret).slice(0, 40)}`);
    }
  }
  assert.ok(objects > 0, `${url} is empty`);
  return found;
}
