/**
 * Reads the buckets of an account and their settings, for a migration. Also detects the settings that cannot
 * be migrated, such as replication.
 */
import type { S3 } from '@aws-sdk/client-s3';
import type { Clients } from '../../sdk/clients.ts';
import { errorName } from '../../sdk/error-name.ts';
import { describeError, ignoring, statusOf, throwIfFatal } from '../../sdk/errors.ts';
import { ABSENT, digestOf, type Item, toTags } from '../items.ts';
import type { Candidate } from '../selection.ts';
import { allPages, forEachConcurrently, type Inventory, toPolicy } from './inventory.ts';

/** The name of the listing of buckets in the inventory. */
export const BUCKETS = 'buckets';

/** Validates bucket names, which come from a possibly hostile source and become part of ARNs and paths. */
const BUCKET_NAME = /^[a-zA-Z0-9][\w.-]{1,254}$/;
const REGION_NAME = /^[a-z0-9-]{1,40}$/;

const isNotImplemented = (error: unknown): boolean =>
  errorName(error) === 'NotImplemented' || statusOf(error) === 501;

interface BucketScope {
  readonly partition: string;
  /** The Regions to read. An empty list means all Regions. */
  readonly regions: readonly string[];
  isSelected(bucket: Candidate): boolean;
}

export async function readBuckets(side: Clients, scope: BucketScope, found: Inventory): Promise<void> {
  const pages = await allPages(
    (ContinuationToken) => side.s3().listBuckets({ ContinuationToken, MaxBuckets: 1000 }),
    (page) => page.ContinuationToken,
  );
  await forEachConcurrently(
    pages.flatMap((page) => page.Buckets ?? []),
    async ({ Name: Bucket = '', BucketRegion, CreationDate }) => {
      const arn = `arn:${scope.partition}:s3:::${Bucket}`;
      const region = await found.attempt(arn, () => regionOf(side, Bucket, BucketRegion));
      const isElsewhere = region !== undefined && scope.regions.length > 0 && !scope.regions.includes(region);
      const tags =
        region === undefined || isElsewhere
          ? undefined
          : await found.attempt(`${arn}#tags`, () => readTags(side.s3(region), Bucket));
      if (!scope.isSelected({ kind: 'bucket', arn, tags }) || isElsewhere) {
        for (const name of [arn, `${arn}#tags`]) found.unread.delete(name);
        return void found.unselected.add(arn);
      }
      if (region === undefined) return;
      const value = { region, created: CreationDate?.toISOString() };
      found.add({ kind: 'bucket', arn, name: arn, region, listing: BUCKETS, value });
      if (tags) found.add({ kind: 'bucket-tags', arn, name: `${arn}#tags`, region, value: tags });
      for (const { words, read } of settingsOf(side.s3(region), Bucket, arn, region))
        await found.attempt(
          words.map((word) => `${arn}#${word}`),
          async () => {
            // If the store does not implement a setting, no item is added, and the destination keeps its
            // default.
            const items = await read().catch((error: unknown) =>
              isNotImplemented(error) ? [] : Promise.reject(error),
            );
            for (const item of items) found.add(item);
          },
        );
    },
  );
}

async function regionOf(side: Clients, Bucket: string, listed: string | undefined): Promise<string> {
  if (!BUCKET_NAME.test(Bucket)) throw new Error('the name is not valid');
  const location =
    listed || (await side.s3().getBucketLocation({ Bucket })).LocationConstraint || 'us-east-1';
  const region = location === 'EU' ? 'eu-west-1' : location;
  if (!REGION_NAME.test(region)) throw new Error('the Region is not valid');
  return region;
}

const readTags = async (s3: S3, Bucket: string) =>
  toTags((await s3.getBucketTagging({ Bucket }).catch(ignoring('NoSuchTagSet', 'NotImplemented')))?.TagSet);

/**
 * One API call that reads bucket settings. Each setting is stored under the name `BUCKET-ARN#WORD`, and
 * `words` lists those words.
 */
interface Setting {
  readonly words: readonly string[];
  read(): Promise<readonly Item[]>;
}

/** Returns the reads of a bucket's settings, without its tags. */
export function settingsOf(
  s3: S3,
  Bucket: string,
  arn: string,
  region: string | undefined,
): readonly Setting[] {
  const part = (word: string) => ({ arn, region, name: `${arn}#${word}` });
  const setting = <Reply>(
    words: readonly string[],
    call: () => Promise<Reply>,
    absent: string,
    itemsOf: (reply: Reply | undefined) => readonly Item[],
  ): Setting => ({ words, read: async () => itemsOf(await call().catch(ignoring(absent))) });
  return [
    setting(
      ['block'],
      () => s3.getPublicAccessBlock({ Bucket }),
      'NoSuchPublicAccessBlockConfiguration',
      (reply) => [{ kind: 'block', ...part('block'), value: reply?.PublicAccessBlockConfiguration }],
    ),
    setting(
      ['ownership'],
      () => s3.getBucketOwnershipControls({ Bucket }),
      'OwnershipControlsNotFoundError',
      (reply) =>
        reply?.OwnershipControls?.Rules?.length
          ? [{ kind: 'ownership', ...part('ownership'), value: reply.OwnershipControls }]
          : [],
    ),
    setting(
      ['versioning', 'suspension'],
      () => s3.getBucketVersioning({ Bucket }),
      'NotImplemented',
      (reply) => [
        { kind: 'versioning', ...part('versioning'), value: reply?.Status ? true : undefined },
        { kind: 'suspension', ...part('suspension'), value: reply?.Status === 'Suspended' || undefined },
      ],
    ),
    setting(
      ['lock', 'retention'],
      () => s3.getObjectLockConfiguration({ Bucket }),
      'ObjectLockConfigurationNotFoundError',
      (reply) => [
        {
          kind: 'lock',
          ...part('lock'),
          value: reply?.ObjectLockConfiguration?.ObjectLockEnabled === 'Enabled' || undefined,
        },
        {
          kind: 'retention',
          ...part('retention'),
          value: reply?.ObjectLockConfiguration?.Rule?.DefaultRetention,
        },
      ],
    ),
    setting(
      ['encryption'],
      () => s3.getBucketEncryption({ Bucket }),
      'ServerSideEncryptionConfigurationNotFoundError',
      (reply) => [
        {
          kind: 'encryption',
          ...part('encryption'),
          value: reply?.ServerSideEncryptionConfiguration?.Rules?.[0],
        },
      ],
    ),
    setting(
      ['cors'],
      () => s3.getBucketCors({ Bucket }),
      'NoSuchCORSConfiguration',
      (reply) => [{ kind: 'cors', ...part('cors'), value: reply?.CORSRules }],
    ),
    setting(
      ['policy'],
      () => s3.getBucketPolicy({ Bucket }),
      'NoSuchBucketPolicy',
      (reply) => [{ kind: 'bucket-policy', ...part('policy'), value: reply && toPolicy(reply.Policy) }],
    ),
    setting(
      ['lifecycle'],
      () => s3.getBucketLifecycleConfiguration({ Bucket }),
      'NoSuchLifecycleConfiguration',
      (reply) => [{ kind: 'lifecycle', ...part('lifecycle'), value: reply?.Rules }],
    ),
  ];
}

/**
 * The functions that detect the settings that Lockholm refuses or ignores. Each resolves to an empty value if
 * its setting is off.
 */
const settingsLeftOut: Readonly<Record<string, (s3: S3, input: { Bucket: string }) => Promise<unknown>>> = {
  'ACL grants': async (s3, input) => {
    const { Owner, Grants = [] } = await s3.getBucketAcl(input);
    return Grants.filter(({ Grantee }) => Grantee?.URI || (Grantee?.ID && Grantee.ID !== Owner?.ID));
  },
  'access logging': async (s3, input) => (await s3.getBucketLogging(input)).LoggingEnabled,
  notifications: async (s3, input) => {
    const {
      $metadata: _,
      EventBridgeConfiguration,
      ...rest
    } = await s3.getBucketNotificationConfiguration(input);
    return EventBridgeConfiguration ? true : rest;
  },
  replication: async (s3, input) => (await s3.getBucketReplication(input)).ReplicationConfiguration,
  website: async (s3, input) => ({ ...(await s3.getBucketWebsite(input)), $metadata: undefined }),
  'Requester Pays': async (s3, input) =>
    (await s3.getBucketRequestPayment(input)).Payer === 'Requester' || undefined,
  'MFA delete': async (s3, input) =>
    (await s3.getBucketVersioning(input)).MFADelete === 'Enabled' || undefined,
  inventories: async (s3, input) =>
    (await s3.listBucketInventoryConfigurations(input)).InventoryConfigurationList,
  metrics: async (s3, input) => (await s3.listBucketMetricsConfigurations(input)).MetricsConfigurationList,
  analytics: async (s3, input) =>
    (await s3.listBucketAnalyticsConfigurations(input)).AnalyticsConfigurationList,
  'Intelligent-Tiering': async (s3, input) =>
    (await s3.listBucketIntelligentTieringConfigurations(input)).IntelligentTieringConfigurationList,
  acceleration: async (s3, input) =>
    (await s3.getBucketAccelerateConfiguration(input)).Status === 'Enabled' || undefined,
};

/** Returns the names of the settings that a bucket has, or may have, and that are not migrated. */
export async function findSettingsLeftOut(
  side: Clients,
  Bucket: string,
  region?: string,
): Promise<readonly string[]> {
  const names: string[] = [];
  for (const [name, read] of Object.entries(settingsLeftOut)) {
    try {
      if (digestOf(await read(side.s3(region), { Bucket })) !== ABSENT) names.push(name);
    } catch (error) {
      throwIfFatal(error, side.label);
      if (statusOf(error) === 403) names.push(`perhaps ${name} (${describeError(error)})`);
    }
  }
  return names;
}
