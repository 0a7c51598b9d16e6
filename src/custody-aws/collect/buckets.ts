/**
 * Finds the encryption setting and the external access of each S3 bucket, for the custody report on AWS. One
 * call lists the buckets of all Regions, and each bucket is then examined in its own Region.
 *
 * A `Scope` makes calls in one account and Region, and records what could not be examined. An "opening" is a
 * means of access for a principal outside the examined accounts.
 */

import {
  type Opening,
  policyOpenings,
  restrictPublic,
  toAccounts,
  toEverybody,
  toParty,
} from './external-principals.ts';
import { byType, defineKind, type FoundResource, keyOr, type NamedResource } from './kind.ts';
import type { Scope } from './scope.ts';

const s3 = (...actions: readonly string[]) => actions.map((action) => `s3:${action}`);
const OBJECT_READS = s3(
  'GetObject',
  'GetObjectVersion',
  'GetObjectVersionForReplication',
  'PutObjectAcl',
  'PutObjectVersionAcl',
);
const BUCKET_READS = s3('ListBucket', 'ListBucketVersions', 'PutBucketAcl');
/** Write access is reported only if it is public, because other accounts routinely deliver logs. */
const WRITES = s3('PutObject', 'DeleteObject', 'DeleteObjectVersion');

/** Maps the name of each of the account's buckets to its Region. */
type OwnBuckets = ReadonlyMap<string | undefined, string>;

export async function examineBuckets(home: Scope): Promise<readonly FoundResource[]> {
  // S3 returns each bucket's Region only if the request has at least one parameter, such as MaxBuckets.
  const { Buckets = [] } = (await home.call('s3:ListBuckets', { MaxBuckets: 1000 })) ?? {};
  const located = await Promise.all(
    Buckets.map(async ({ Name, BucketRegion }) => ({
      Name,
      region: BucketRegion ?? (await locate(home, Name)),
    })),
  );

  const own = new Map(located.map(({ Name, region }) => [Name, region]));
  const found = [...Map.groupBy(located, ({ region }) => region)]
    .filter(([region]) => home.examines(region))
    .map(([region, buckets]) => bucketKind(buckets, own)(home.about(undefined, region)));
  return (await Promise.all(found)).flat();
}

const bucketArn = (name: string, { account }: Scope): string => `arn:${account.partition}:s3:::${name}`;

async function locate(home: Scope, Bucket: string | undefined): Promise<string> {
  const answer = Bucket
    ? await home.call('s3:GetBucketLocation', { Bucket }, bucketArn(Bucket, home))
    : undefined;
  if (answer === undefined) return home.region;
  return answer.LocationConstraint === 'EU' ? 'eu-west-1' : answer.LocationConstraint || 'us-east-1';
}

const bucketKind = (buckets: readonly { Name: string | undefined }[], own: OwnBuckets) =>
  defineKind({
    kind: 'S3 bucket',
    covers: 'new objects by default',
    list: async () => buckets,
    name: ({ Name }) => Name,
    arn: bucketArn,
    async key(_, { name, scope }) {
      const answer = await scope.call('s3:GetBucketEncryption', { Bucket: name });
      if (answer === undefined) return undefined;
      const { ServerSideEncryptionConfiguration: configuration } = answer;
      const rules = configuration?.Rules ?? [];
      // A configuration always has a rule. The SDK reads any other page, such as a gateway's, as one without.
      if (configuration && rules.length === 0) return 'unknown';
      const [rule] = rules.flatMap((each) => each.ApplyServerSideEncryptionByDefault ?? []);
      // S3 applies SSE-S3 to every bucket that has no other default.
      if (rule === undefined) return 'aws-owned';
      const key = keyOr(rule.KMSMasterKeyID, 'aws-managed');
      return byType(rule.SSEAlgorithm, { AES256: 'aws-owned', 'aws:kms': key, 'aws:kms:dsse': key });
    },
    openings: async (_, bucket) => [...(await byPolicyOrAcl(bucket)), ...(await byReplication(bucket, own))],
  });

async function byPolicyOrAcl(bucket: NamedResource): Promise<readonly Opening[]> {
  const { name: Bucket, arn, scope } = bucket;
  const { Policy } = (await scope.call('s3:GetBucketPolicy', { Bucket })) ?? {};
  const { Owner, Grants } = (await scope.call('s3:GetBucketAcl', { Bucket })) ?? {};
  scope.require(Grants, "A bucket's ACL");
  const byPolicy = [
    ...policyOpenings(scope, Policy, { arn: `${arn}/`, actions: OBJECT_READS }),
    ...policyOpenings(scope, Policy, { arn, actions: BUCKET_READS }),
    ...policyOpenings(scope, Policy, { arn: `${arn}/`, actions: WRITES }).filter(({ isPublic }) => isPublic),
  ];
  const byAcl = (Grants ?? []).flatMap(({ Grantee: { ID, URI = '' } = {}, Permission = 'a permission' }) => {
    const by = `its ACL (${Permission})`;
    if (/\/(?:All|Authenticated)Users$/.test(URI)) return toEverybody(by);
    return ID && ID !== Owner?.ID ? toParty(`the canonical user ${ID}`, by) : [];
  });
  const ignoresAcls = byAcl.some(({ isPublic }) => isPublic) && (await isBlocked('IgnorePublicAcls', bucket));
  const restrictsPolicy =
    byPolicy.some(({ isPublic }) => isPublic) && (await isBlocked('RestrictPublicBuckets', bucket));
  return [
    ...(restrictsPolicy ? restrictPublic(byPolicy) : byPolicy),
    ...byAcl.filter(({ isPublic }) => !(isPublic && ignoresAcls)),
  ];
}

/**
 * Whether a setting of Block Public Access is on for the bucket or for its account. The other two settings
 * only refuse new policies and ACLs. A setting that cannot be read counts as off.
 */
async function isBlocked(
  setting: 'IgnorePublicAcls' | 'RestrictPublicBuckets',
  { name: Bucket, scope }: NamedResource,
): Promise<boolean> {
  const ofBucket = await scope.call('s3:GetPublicAccessBlock', { Bucket });
  if (ofBucket?.PublicAccessBlockConfiguration?.[setting]) return true;
  const { id: AccountId, home } = scope.account;
  const ofAccount = await scope.about(undefined, home).call('s3control:GetPublicAccessBlock', { AccountId });
  return ofAccount?.PublicAccessBlockConfiguration?.[setting] ?? false;
}

async function byReplication({ name, scope }: NamedResource, own: OwnBuckets): Promise<readonly Opening[]> {
  const answer = await scope.call('s3:GetBucketReplication', { Bucket: name });
  const configuration = answer?.ReplicationConfiguration;
  if (configuration) scope.require(configuration.Rules, "A bucket's list of replication rules");
  return (configuration?.Rules ?? []).flatMap(({ Destination: { Bucket = '', Account } = {} }) => {
    const target = Bucket.split(':').at(-1);
    if (!scope.examines(own.get(target) ?? scope.region))
      scope.about(undefined).addGap('data', 'A bucket is replicated to a Region that was not examined');
    if (Account) return toAccounts(scope, [Account], 'replication');
    return own.has(target)
      ? []
      : toParty(`the owner of the bucket ${target}`, 'replication', 'unless it is yours');
  });
}
