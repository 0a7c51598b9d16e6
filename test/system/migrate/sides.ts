/** The two sides of a migration, and the profiles with which a user runs `lockholm migrate`. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { CreateAccessKeyResponse } from '@aws-sdk/client-iam';
import { S3 } from '@aws-sdk/client-s3';
import { lockholm } from '../../support/command-line.ts';
import { objectChanges, type Store } from '../../support/migration.ts';
import { seeded } from '../../support/random.ts';
import type { TestServer } from '../../support/server.ts';

export const region = 'us-east-1';
/** This is the ID of moto's account. */
export const ACCOUNT = '123456789012';

export const s3Of = (store: Store): S3 => new S3({ ...store, region, forcePathStyle: true });

/** Returns the endpoint with the access key from a reply of CreateAccessKey. */
export function storeWith(endpoint: string, { AccessKey }: CreateAccessKeyResponse): Store {
  const { AccessKeyId: accessKeyId = '', SecretAccessKey: secretAccessKey = '' } = AccessKey ?? {};
  return { endpoint, credentials: { accessKeyId, secretAccessKey } };
}

/** Creates an account with this number, and returns its administrator. */
export async function createAccount({ endpoint, data }: TestServer, id: string): Promise<Store> {
  const { code, stdout, stderr } = await lockholm([
    'account',
    'create',
    '--id',
    id,
    '--data',
    data,
    '--json',
  ]);
  assert.equal(code, 0, stderr);
  return storeWith(endpoint, JSON.parse(stdout));
}

/** Returns a home folder with the profiles `old` and `new`, and the environment that names it. */
export function createHome(source: Store, destination: Store) {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-migrate-'));
  const profile = (name: string, { endpoint, credentials }: Store) =>
    `[profile ${name}]\nregion = ${region}\nendpoint_url = ${endpoint}\n` +
    `aws_access_key_id = ${credentials.accessKeyId}\naws_secret_access_key = ${credentials.secretAccessKey}\n`;
  const writeProfiles = (old: Store, current: Store) =>
    writeFileSync(join(folder, 'config'), profile('old', old) + profile('new', current));
  writeProfiles(source, destination);
  return {
    folder,
    env: { HOME: folder, AWS_CONFIG_FILE: join(folder, 'config') },
    writeProfiles,
    [Symbol.dispose]: () => rmSync(folder, { recursive: true }),
  };
}

/** Returns the environment of an application, which has only an endpoint and an access key. */
export const applicationEnvironment = ({ endpoint, credentials }: Store) => ({
  AWS_ENDPOINT_URL: endpoint,
  AWS_DEFAULT_REGION: region,
  AWS_ACCESS_KEY_ID: credentials.accessKeyId,
  AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
  AWS_EC2_METADATA_DISABLED: 'true',
});

/** The buckets of `createLiveBuckets`. */
export const LIVE_BUCKETS = ['live-plain', 'live-versioned'];

/** Creates `LIVE_BUCKETS`, of which the second has versioning. */
export async function createEmptyBuckets(s3: S3): Promise<void> {
  for (const Bucket of LIVE_BUCKETS) await s3.createBucket({ Bucket });
  await s3.putBucketVersioning({ Bucket: 'live-versioned', VersioningConfiguration: { Status: 'Enabled' } });
}

/** Returns the arguments that make a bucket equal to the source's bucket of the same name. */
export const copyArguments = (bucket: string): readonly string[] =>
  `migrate objects s3://${bucket} s3://${bucket} --source-profile old --profile new --delete --yes`.split(
    ' ',
  );

/**
 * Creates an unversioned and a versioned bucket with random objects. Returns a function that makes further
 * random changes, which are the same in every run of the test.
 */
export async function createLiveBuckets(s3: S3): Promise<() => Promise<void>> {
  await createEmptyBuckets(s3);
  const random = seeded('live buckets');
  const changes = objectChanges(s3, random, LIVE_BUCKETS);
  const change = async () => {
    for (let i = 0; i < 12; i++) await random.pick(changes)();
  };
  await change();
  return change;
}
