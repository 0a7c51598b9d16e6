/** The jobs of a migration's two parts that handle data, for tests that run them without the command. */
import { hash } from 'node:crypto';
import type { ListObjectVersionsOutput, S3 } from '@aws-sdk/client-s3';
import type { Endpoint } from '../../src/aws-clients/clients.ts';
import * as model from '../../src/base/aws/shapes/lockholm.ts';
import { ApiClient } from '../../src/cli/client/api-client.ts';
import type { CallLockholm, Problem } from '../../src/migration/copier/contract.ts';
import type { UploadSizes } from '../../src/migration/copier/objects/copy.ts';
import type { SyncJob } from '../../src/migration/copier/sync/job.ts';
import { surveyBucket, syncBucket } from '../../src/migration/copier/sync.ts';
import type { Credentials } from '../system/clients/environment.ts';
import type { Random } from './random.ts';

/** One side of a migration. */
export interface Store {
  readonly endpoint: string;
  readonly credentials: Credentials;
}

const region = 'us-east-1';

export const endpointOf = ({ endpoint, credentials }: Store): Endpoint => ({
  url: new URL(endpoint),
  region,
  ca: undefined,
  credentials: async () => credentials,
});

function lockholmOf({ endpoint, credentials }: Store): CallLockholm {
  const client = new ApiClient({
    endpoint: new URL(endpoint),
    region,
    credentials,
    ca: undefined,
    caFile: undefined,
  });
  return (name, input) => client.call(model, name, input);
}

/** Returns a job that encrypts its copies with SSE-S3, and the list that collects its problems. */
export function syncJob(
  source: Store,
  destination: Store,
  job: Pick<SyncJob, 'sourceBucket' | 'destinationAccount'> & Partial<SyncJob>,
) {
  const problems: Problem[] = [];
  const whole: SyncJob = {
    sourceEndpoint: endpointOf(source),
    sourceName: 'aws',
    isSourceLockholm: false,
    destinationEndpoint: endpointOf(destination),
    destinationBucket: job.sourceBucket,
    prefix: '',
    isSelected: () => true,
    deletes: false,
    keyMap: { byDefault: { algorithm: 'AES256', keyArn: undefined }, mappings: [] },
    lockholm: lockholmOf(destination),
    report: (problem) => problems.push(problem),
    onCopied: () => {},
    onExamined: () => {},
    onPause: () => {},
    signal: new AbortController().signal,
    ...job,
  };
  return { job: whole, problems };
}

/** Surveys a job and carries it out. Only the problems of the second step are reported. */
export const runSync = async (job: SyncJob, sizes?: UploadSizes) =>
  syncBucket(job, await surveyBucket({ ...job, report: () => {} }), sizes && { sizes });

/**
 * Returns what a migration must keep of each version and delete marker, by key and then newest first. Short
 * content appears as it is, and other content as its hash. The bucket must fit one page.
 */
export async function describeBucket(s3: S3, Bucket: string) {
  const { Versions = [], DeleteMarkers = [] } = await s3
    .listObjectVersions({ Bucket, EncodingType: 'url' })
    .then(decoded);
  const versions = Versions.map(async ({ Key, VersionId, IsLatest, LastModified }) => {
    const address = { Bucket, Key, VersionId };
    const object = await s3.getObject(address);
    const body = Buffer.from((await object.Body?.transformToByteArray()) ?? []);
    return {
      key: Key,
      IsLatest,
      date: inSeconds(LastModified),
      content: body.length <= 64 ? body.toString('latin1') : hash('sha256', body),
      headers: [object.ContentType, object.ContentEncoding, object.CacheControl, object.StorageClass],
      metadata: object.Metadata,
      kmsKey: object.SSEKMSKeyId,
      lock: [
        object.ObjectLockMode,
        object.ObjectLockRetainUntilDate,
        object.ObjectLockLegalHoldStatus === 'ON',
      ],
      tags: object.TagCount ? (await s3.getObjectTagging(address)).TagSet : [],
    };
  });
  const markers = DeleteMarkers.map(({ Key, IsLatest, LastModified }) => ({
    key: Key,
    IsLatest,
    date: inSeconds(LastModified),
    content: undefined,
  }));
  return [...(await Promise.all(versions)), ...markers];
}

/** AWS and Lockholm list whole seconds, and MinIO milliseconds. */
const inSeconds = (date: Date | undefined): number => Math.floor(Number(date) / 1000);

/** The SDK leaves keys encoded, and some stores do not encode them. */
function decoded(listing: ListObjectVersionsOutput): ListObjectVersionsOutput {
  if (listing.EncodingType !== 'url') return listing;
  for (const entry of [...(listing.Versions ?? []), ...(listing.DeleteMarkers ?? [])])
    entry.Key = decodeURIComponent(entry.Key?.replaceAll('+', ' ') ?? '');
  return listing;
}

/** The keys of the objects that `objectChanges` changes. */
const CHANGED_KEYS = ['a', 'b', 'c'];

/**
 * Returns functions that each make one random change in the buckets: a write, a deletion of an object or of a
 * version, or new tags. Writes occur three times in the list. With `KeyId`, half of them use SSE-KMS.
 */
export function objectChanges(
  s3: S3,
  { below, pick }: Random,
  buckets: readonly string[],
  KeyId?: string,
): readonly (() => Promise<unknown>)[] {
  const object = () => ({ Bucket: pick(buckets), Key: pick(CHANGED_KEYS) });
  const pickVersion = async (withMarkers: boolean) => {
    const Bucket = pick(buckets);
    const { Versions = [], DeleteMarkers = [] } = await s3.listObjectVersions({ Bucket });
    const all = [...Versions, ...(withMarkers ? DeleteMarkers : [])].filter(({ Key = '' }) =>
      CHANGED_KEYS.includes(Key),
    );
    const version = all.length === 0 ? undefined : pick(all);
    return version && { Bucket, Key: version.Key, VersionId: version.VersionId };
  };
  const write = () => {
    const usesKms = KeyId !== undefined && below(2) === 0;
    const encryption = usesKms && ({ ServerSideEncryption: 'aws:kms', SSEKMSKeyId: KeyId } as const);
    return s3.putObject({ ...object(), Body: `content ${below(1e6)}`, ...encryption });
  };
  return [
    write,
    write,
    write,
    () => s3.deleteObject(object()),
    async () => {
      const version = await pickVersion(true);
      if (version) await s3.deleteObject(version);
    },
    async () => {
      const version = await pickVersion(false);
      const TagSet = [{ Key: 'scan', Value: pick(['clean', 'infected']) }];
      if (version) await s3.putObjectTagging({ ...version, Tagging: { TagSet } });
    },
  ];
}
