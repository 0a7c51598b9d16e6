/**
 * The part of the trial that costs money: it creates a key and a bucket on AWS, migrates them, and removes
 * them. Only this file writes to AWS. It names no resource there but the two that it has created.
 */
import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { KMS, type KMSClientConfig } from '@aws-sdk/client-kms';
import { type BucketLocationConstraint, S3, type S3ClientConfig } from '@aws-sdk/client-s3';
import { AWS_SOURCE, KEY_ID_TAG, KEY_SOURCE_TAG } from '../../../src/base/aws/migration.ts';
import type { Commands } from './commands.ts';
import type { Gate } from './gate.ts';

/** The prices are AWS's list prices for us-east-1. */
export const COST = `This creates in the account:
  one KMS key, at 1 USD a month, charged by the hour;
  one private bucket, with three versions of under 100 bytes and a delete marker.
At the end it deletes the bucket, and schedules the key's deletion in 7 days, which ends its charge.
That costs less than 0.02 USD. A key that cannot be removed costs 1 USD a month until you delete it.`;

type AwsSettings = KMSClientConfig & S3ClientConfig & { readonly region: string };

const Plaintext = Buffer.from('attack at dawn');
const EncryptionContext = { purpose: 'trial' };
const ODD_NAME = 'a folder/ü +%&.txt';

/** Returns the content of each version of the bucket, and the names of the deleted objects. */
async function readBucket(s3: S3, Bucket: string) {
  const { Versions = [], DeleteMarkers = [] } = await s3.listObjectVersions({ Bucket });
  const versions = await Array.fromAsync(Versions, async ({ Key, VersionId, IsLatest }) => {
    const { Body, SSEKMSKeyId } = await s3.getObject({ Bucket, Key, VersionId });
    return { Key, IsLatest, SSEKMSKeyId, content: await Body?.transformToString() };
  });
  return { versions, deleted: DeleteMarkers.map(({ Key }) => Key) };
}

function createBucket(s3: S3, Bucket: string, region: string) {
  const location = { LocationConstraint: region as BucketLocationConstraint };
  return s3.createBucket({ Bucket, ...(region !== 'us-east-1' && { CreateBucketConfiguration: location }) });
}

const enableVersioning = (s3: S3, Bucket: string) =>
  s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });

/** Uploads the sample, and returns what `readBucket` must find in a copy of the bucket. */
async function fillBucket(s3: S3, Bucket: string, SSEKMSKeyId: string): ReturnType<typeof readBucket> {
  await enableVersioning(s3, Bucket);
  for (const Body of ['first', 'second'])
    await s3.putObject({ Bucket, Key: ODD_NAME, Body, ServerSideEncryption: 'aws:kms', SSEKMSKeyId });
  await s3.putObject({ Bucket, Key: 'deleted', Body: 'third' });
  await s3.deleteObject({ Bucket, Key: 'deleted' });
  return {
    versions: [
      { Key: ODD_NAME, IsLatest: true, SSEKMSKeyId, content: 'second' },
      { Key: ODD_NAME, IsLatest: false, SSEKMSKeyId, content: 'first' },
      { Key: 'deleted', IsLatest: false, SSEKMSKeyId: undefined, content: 'third' },
    ],
    deleted: ['deleted'],
  };
}

async function removeBucket(s3: S3, Bucket: string): Promise<void> {
  const { Versions = [], DeleteMarkers = [] } = await s3.listObjectVersions({ Bucket });
  for (const { Key, VersionId } of [...Versions, ...DeleteMarkers])
    await s3.deleteObject({ Bucket, Key, VersionId });
  await s3.deleteBucket({ Bucket });
}

/** The part of the JSON output that both commands of a migration have. */
interface Outcome {
  readonly problems: readonly { readonly cause: string; readonly isIncomplete: boolean }[];
}

/**
 * Creates the key and the bucket on the temporary server, and runs both commands. Returns the causes of what
 * is missing.
 */
async function migrate(
  { run, here }: Commands,
  bucket: string,
  keyArn: string,
  blob: object,
): Promise<string> {
  const Tags = [
    { TagKey: KEY_ID_TAG, TagValue: keyArn.slice(keyArn.indexOf('/') + 1) },
    { TagKey: KEY_SOURCE_TAG, TagValue: AWS_SOURCE },
  ];
  await new KMS(here).createKey({ Tags });
  const s3 = new S3({ ...here, forcePathStyle: true });
  await createBucket(s3, bucket, here.region);
  await enableVersioning(s3, bucket);

  const sides = ['--source-profile', 'aws', '--profile', 'here', '--map-key', `${keyArn}=${keyArn}`];
  const runJob = async (job: string, args: readonly string[], input?: string) => {
    const { code, json } = await run<Outcome>(job, ['migrate', job, ...args, ...sides], input);
    if (json === undefined) throw new Error(`migrate ${job} ended with ${code}`);
    return json.problems.flatMap(({ cause, isIncomplete }) => (isIncomplete ? cause : []));
  };
  return [
    ...(await runJob('objects', [`s3://${bucket}`, `s3://${bucket}`])),
    ...(await runJob('ciphertexts', ['--stdin'], `${JSON.stringify(blob)}\n`)),
  ].join(', ');
}

/**
 * Returns whether the sample has arrived, and a line for the report. It passes `onLeft` an instruction for
 * each resource that it could not remove.
 */
export async function trySample(
  aws: AwsSettings,
  gate: Gate,
  commands: Commands,
  onLeft: (step: string) => void,
) {
  const { region } = aws;
  const Bucket = `lockholm-trial-${randomBytes(8).toString('hex')}`;
  console.error(`Creating the bucket ${Bucket}, and a key with that description ...`);
  const [kms, s3] = [new KMS(aws), new S3(aws)];
  await using removing = new AsyncDisposableStack();
  const removeLater = (remove: () => Promise<unknown>, step: string) =>
    removing.defer(() => remove().then(undefined, () => onLeft(step)) as Promise<void>);

  // A retry could create a second key, which nothing would remove.
  const { KeyMetadata } = await new KMS({ ...aws, maxAttempts: 1 }).createKey({ Description: Bucket });
  const KeyId = KeyMetadata?.Arn ?? '';
  removeLater(
    () => kms.scheduleKeyDeletion({ KeyId, PendingWindowInDays: 7 }),
    `aws kms schedule-key-deletion --key-id ${KeyId} --region ${region} --pending-window-in-days 7`,
  );
  await createBucket(s3, Bucket, region);
  removeLater(() => removeBucket(s3, Bucket), `empty and delete the bucket ${Bucket} in AWS's console`);
  const uploaded = await fillBucket(s3, Bucket, KeyId);
  const { CiphertextBlob = Buffer.of() } = await kms.encrypt({ KeyId, Plaintext, EncryptionContext });

  gate.admit({ bucket: Bucket, ciphertext: CiphertextBlob });
  const blob = { CiphertextBlob: Buffer.from(CiphertextBlob).toBase64(), EncryptionContext };
  const missing = await migrate(commands, Bucket, KeyId, blob);
  const copied = await readBucket(new S3({ ...commands.here, forcePathStyle: true }), Bucket).catch(() => {});
  const opened = await new KMS(commands.here).decrypt({ CiphertextBlob, EncryptionContext }).catch(() => {});
  const isEqual = isDeepStrictEqual(copied, uploaded);
  const isOpen = Plaintext.equals(opened?.Plaintext ?? Buffer.of());
  const line = `the bucket ${isEqual ? 'is equal' : 'DIFFERS'}, and the ciphertext ${isOpen ? 'opens' : 'DOES NOT OPEN'}`;
  return { hasPassed: isEqual && isOpen, line: `${line}; incomplete: ${missing || 'nothing'}` };
}
