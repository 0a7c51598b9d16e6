/** The destination of a story, and the profiles with which its user runs `lockholm migrate`. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { IAM } from '@aws-sdk/client-iam';
import { S3 } from '@aws-sdk/client-s3';
import { lockholm } from '../../support/command-line.ts';
import { objectChanges, type Store } from '../../support/migration.ts';
import { seeded } from '../../support/random.ts';
import type { TestServer } from '../../support/server.ts';

const region = 'us-east-1';

export const s3Of = (store: Store): S3 => new S3({ ...store, region, forcePathStyle: true });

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
  const { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey } = JSON.parse(stdout).AccessKey;
  return { endpoint, credentials: { accessKeyId, secretAccessKey } };
}

/** Gives an existing user an access key. */
export async function signInAs(administrator: Store, UserName: string): Promise<Store> {
  const { AccessKey } = await new IAM({ ...administrator, region }).createAccessKey({ UserName });
  const { AccessKeyId: accessKeyId = '', SecretAccessKey: secretAccessKey = '' } = AccessKey ?? {};
  return { endpoint: administrator.endpoint, credentials: { accessKeyId, secretAccessKey } };
}

export async function createMigrator(administrator: Store): Promise<Store> {
  const iam = new IAM({ ...administrator, region });
  const Statement = [{ Effect: 'Allow', Action: ['iam:*', 'kms:*', 's3:*', 'lockholm:*'], Resource: '*' }];
  const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  await iam.createUser({ UserName: 'migrator' });
  await iam.putUserPolicy({ UserName: 'migrator', PolicyName: 'migrate', PolicyDocument });
  return signInAs(administrator, 'migrator');
}

/** Returns a home folder with the profiles `old` and `new`, and the environment that names it. */
export function createHome(old: Store, current: Store) {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-migrate-'));
  const profile = (name: string, { endpoint, credentials }: Store) =>
    `[profile ${name}]\nregion = ${region}\nendpoint_url = ${endpoint}\n` +
    `aws_access_key_id = ${credentials.accessKeyId}\naws_secret_access_key = ${credentials.secretAccessKey}\n`;
  writeFileSync(join(folder, 'config'), profile('old', old) + profile('new', current));
  return {
    folder,
    env: { HOME: folder, AWS_CONFIG_FILE: join(folder, 'config') },
    [Symbol.dispose]: () => rmSync(folder, { recursive: true }),
  };
}

export const MIGRATE = [
  'migrate',
  '--from',
  'old',
  '--profile',
  'new',
  '--region',
  region,
  '--yes',
  '--json',
];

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

/**
 * Creates an unversioned and a versioned bucket with random objects. Returns a function that makes further
 * random changes, which are the same in every run of the test.
 */
export async function createLiveBuckets(s3: S3): Promise<() => Promise<void>> {
  for (const Bucket of LIVE_BUCKETS) await s3.createBucket({ Bucket });
  await s3.putBucketVersioning({ Bucket: 'live-versioned', VersioningConfiguration: { Status: 'Enabled' } });
  // These objects never change, so that no run deletes most of a bucket, which would need a decision.
  for (const Bucket of LIVE_BUCKETS)
    await Promise.all(['x', 'y', 'z'].map((Key) => s3.putObject({ Bucket, Key, Body: Key })));
  const random = seeded('live buckets');
  const changes = objectChanges(s3, random, LIVE_BUCKETS);
  const change = async () => {
    for (let i = 0; i < 12; i++) await random.pick(changes)();
  };
  await change();
  return change;
}
