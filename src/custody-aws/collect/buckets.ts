/**
 * Finds the encryption setting and the external access of each S3 bucket, for the custody report on AWS. One
 * call lists the buckets of all Regions, and each bucket is then examined in its own Region.
 *
 * External access (an `Opening`) is a way for a principal outside the examined accounts to reach the data:
 * through the bucket policy, the ACL or replication. A `Scope` calls AWS in one account and Region. If a call
 * fails, it returns undefined, and the scope records a gap in the report.
 */

import { actionsOn } from './actions.ts';
import type { CallResult } from './calls.ts';
import { policyOpenings, restrictPublic } from './external-principals.ts';
import {
  byType,
  defineKind,
  type FoundResource,
  type KeySetting,
  keyOr,
  type NamedResource,
} from './kind.ts';
import { type Opening, permitting, toAccounts, toEverybody, toParty } from './openings.ts';
import { ALLOW_ALL, equalTo, oneOf, type Rule } from './permissions.ts';
import type { Scope } from './scope.ts';

/** Write access is reported only if it is public, because other accounts routinely deliver logs. */
const WRITE_ACTIONS = ['s3:PutObject', 's3:DeleteObject', 's3:DeleteObjectVersion'];

/** Maps the name of each of the account's buckets to its Region. */
type BucketRegions = ReadonlyMap<string | undefined, string>;

/** Examines the account's buckets in all Regions of the report. `home` is the scope of its home Region. */
export async function examineBuckets(home: Scope): Promise<readonly FoundResource[]> {
  // S3 returns each bucket's Region only if the request has at least one parameter, such as MaxBuckets.
  const { Buckets = [] } = (await home.call('s3:ListBuckets', { MaxBuckets: 1000 })) ?? {};
  const allBuckets = await Promise.all(
    Buckets.map(async ({ Name, BucketRegion }) => ({
      Name,
      region: BucketRegion ?? (await getBucketRegion(home, Name)),
    })),
  );

  const bucketRegions = new Map(allBuckets.map(({ Name, region }) => [Name, region]));
  const resultsByRegion = [...Map.groupBy(allBuckets, ({ region }) => region)]
    .filter(([region]) => home.examines(region))
    .map(([region, buckets]) => {
      const examine = defineBucketKind(buckets, bucketRegions);
      return examine(home.about(undefined, region));
    });
  return (await Promise.all(resultsByRegion)).flat();
}

const bucketArn = (name: string, { account }: Scope): string => `arn:${account.partition}:s3:::${name}`;

async function getBucketRegion(home: Scope, Bucket: string | undefined): Promise<string> {
  const response = Bucket
    ? await home.call('s3:GetBucketLocation', { Bucket }, bucketArn(Bucket, home))
    : undefined;
  if (response === undefined) return home.region;
  // GetBucketLocation reports us-east-1 as an empty value, and may report eu-west-1 as `EU`.
  return response.LocationConstraint === 'EU' ? 'eu-west-1' : response.LocationConstraint || 'us-east-1';
}

/** Returns the function that examines the given buckets, which are all in one Region. */
const defineBucketKind = (buckets: readonly { Name: string | undefined }[], bucketRegions: BucketRegions) =>
  defineKind({
    kind: 'S3 bucket',
    covers: 'new objects by default',
    list: async () => buckets,
    name: ({ Name }) => Name,
    arn: bucketArn,
    key: (_, bucket) => getDefaultEncryption(bucket),
    openings: async (_, bucket) => [
      ...(await findPolicyAndAclAccess(bucket)),
      ...(await findReplicationAccess(bucket, bucketRegions)),
    ],
  });

/** Returns the key with which a bucket encrypts new objects by default, or undefined if the call fails. */
async function getDefaultEncryption({ name, scope }: NamedResource): Promise<KeySetting | undefined> {
  const response = await scope.call('s3:GetBucketEncryption', { Bucket: name });
  if (response === undefined) return undefined;
  const configuration = response.ServerSideEncryptionConfiguration;
  const rules = configuration?.Rules ?? [];
  // A real configuration always has a rule. The SDK parses any other response body, such as a gateway's error
  // page, as a configuration without rules.
  if (configuration && rules.length === 0) return 'unknown';
  const [encryption] = rules.flatMap((rule) => rule.ApplyServerSideEncryptionByDefault ?? []);
  // S3 applies SSE-S3 to every bucket that has no other default.
  if (encryption === undefined) return 'aws-owned';
  const kmsKey = keyOr(encryption.KMSMasterKeyID, 'aws-managed');
  return byType(encryption.SSEAlgorithm, { AES256: 'aws-owned', 'aws:kms': kmsKey, 'aws:kms:dsse': kmsKey });
}

/** Returns the external access that a bucket's policy and ACL grant, less what Block Public Access blocks. */
async function findPolicyAndAclAccess(bucket: NamedResource): Promise<readonly Opening[]> {
  const { name: Bucket, arn, scope } = bucket;
  const { Policy } = (await scope.call('s3:GetBucketPolicy', { Bucket })) ?? {};
  const { Owner, Grants } = (await scope.call('s3:GetBucketAcl', { Bucket })) ?? {};
  scope.require(Grants, "A bucket's ACL");
  const policyAccess = [
    ...policyOpenings(scope, Policy, { arn: `${arn}/`, ...actionsOn.object }),
    ...policyOpenings(scope, Policy, { arn, ...actionsOn.bucket }),
    ...policyOpenings(scope, Policy, { arn: `${arn}/`, actions: WRITE_ACTIONS }).filter(
      ({ isPublic }) => isPublic,
    ),
  ];
  const aclAccess = (Grants ?? []).flatMap(
    ({ Grantee: { ID, URI = '' } = {}, Permission = 'a permission' }) => {
      const grantedBy = `its ACL (${Permission})`;
      if (/\/(?:All|Authenticated)Users$/.test(URI)) return toEverybody(grantedBy);
      return ID && ID !== Owner?.ID ? toParty(`the canonical user ${ID}`, grantedBy) : [];
    },
  );
  const ignoresAcls =
    aclAccess.some(({ isPublic }) => isPublic) && (await isPublicAccessBlocked('IgnorePublicAcls', bucket));
  const restrictsPolicy =
    policyAccess.some(({ isPublic }) => isPublic) &&
    (await isPublicAccessBlocked('RestrictPublicBuckets', bucket));
  return [
    ...(restrictsPolicy ? restrictPublic(policyAccess) : policyAccess),
    ...aclAccess.filter(({ isPublic }) => !(isPublic && ignoresAcls)),
  ];
}

/**
 * Whether a setting of Block Public Access is on for the bucket or for its account. The other two settings
 * only refuse new policies and ACLs. A setting that cannot be read counts as off.
 */
async function isPublicAccessBlocked(
  setting: 'IgnorePublicAcls' | 'RestrictPublicBuckets',
  { name: Bucket, scope }: NamedResource,
): Promise<boolean> {
  const bucketBlock = await scope.call('s3:GetPublicAccessBlock', { Bucket });
  if (bucketBlock?.PublicAccessBlockConfiguration?.[setting]) return true;
  const { id: AccountId, home } = scope.account;
  const accountBlock = await scope
    .about(undefined, home)
    .call('s3control:GetPublicAccessBlock', { AccountId });
  return accountBlock?.PublicAccessBlockConfiguration?.[setting] ?? false;
}

/** Returns the other accounts to which a bucket's replication rules may copy its objects. */
async function findReplicationAccess(
  { name, scope }: NamedResource,
  bucketRegions: BucketRegions,
): Promise<readonly Opening[]> {
  const response = await scope.call('s3:GetBucketReplication', { Bucket: name });
  const configuration = response?.ReplicationConfiguration;
  if (configuration) scope.require(configuration.Rules, "A bucket's list of replication rules");
  return (configuration?.Rules ?? []).flatMap((rule) => {
    const { Bucket = '', Account } = rule.Destination ?? {};
    const permit = permitting(() => rulesOfReplication(rule));
    const destinationBucket = Bucket.split(':').at(-1);
    if (!scope.examines(bucketRegions.get(destinationBucket) ?? scope.region))
      scope.about(undefined).addGap('data', 'A bucket is replicated to a Region that was not examined');
    if (Account) return toAccounts(scope, [Account], 'replication').map(permit);
    // A bucket's ARN has no account ID, so the owner is known only if this account lists the bucket.
    return bucketRegions.has(destinationBucket)
      ? []
      : permit(toParty(`the owner of the bucket ${destinationBucket}`, 'replication', 'unless it is yours'));
  });
}

type ReplicationRule = NonNullable<
  NonNullable<CallResult<'s3:GetBucketReplication'>['ReplicationConfiguration']>['Rules']
>[number];

/** Describes the objects that a replication rule copies. A rule without a filter copies all objects. */
function rulesOfReplication({ Status, Prefix, Filter = {} }: ReplicationRule): readonly Rule[] {
  if (Status === 'Disabled') return [];
  const prefix = Filter.And?.Prefix ?? Filter.Prefix ?? Prefix ?? '';
  const tags = [Filter.Tag ?? [], Filter.And?.Tags ?? []].flat();
  return [
    {
      ...ALLOW_ALL,
      action: oneOf('s3:ReplicateObject'),
      // A prefix has no wildcards, so it is encoded.
      resource: oneOf(`${Buffer.from(prefix).toString('hex')}*`),
      conditions: tags.map(({ Key, Value }) => equalTo('tag', JSON.stringify([Key, Value]))),
    },
  ];
}
