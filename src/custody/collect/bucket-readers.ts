/** Finds other accounts that a bucket policy could allow to read SSE-S3 objects. */
import type { Directory } from '../../platform/auth/directory/directory.ts';
import { otherAccounts } from '../../platform/auth/other-accounts.ts';
import { type PolicyDocument, parsePolicy } from '../../platform/auth/policy/document.ts';
import { variablesIn } from '../../platform/auth/policy/pattern.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import type { StoredBucket } from '../../services/s3/index.ts';
import { isBlocked, objectArn, policyReach } from '../../services/s3/index.ts';
import { ANYBODY } from './names.ts';

const READS = ['s3:GetObject', 's3:GetObjectVersion'];

/**
 * Returns account ids, `*` for every account, or `ANYBODY` if no signature is needed. `object` is the name of one
 * object, or undefined for any object in the bucket.
 */
export async function bucketReaders(
  { id: bucket, value }: StoredBucket,
  object: string | undefined,
  rows: Rows,
  directory: Directory,
): Promise<readonly string[]> {
  if (value.policy === undefined) return [];
  const { isPublic, isOpen } = policyReach(value);
  if (isPublic && (await isBlocked('RestrictPublicBuckets', value, rows))) return [];
  const policy = parsePolicy(value.policy, 'resource');
  const resources = object === undefined ? objectsIn(policy, bucket) : [objectArn(bucket, object)];
  const found = await otherAccounts({ account: value.account, policy, actions: READS, resources }, directory);
  if (!found.has('*')) return [...found];
  return [isOpen ? ANYBODY : '*'];
}

/** Returns a sample ARN for each resource pattern in the policy. */
const objectsIn = ({ statements }: PolicyDocument, bucket: string): readonly string[] => [
  objectArn(bucket, 'any'),
  ...statements.flatMap(({ resource }) => (resource?.values ?? []).map(exampleOf)),
];

/** Replaces each variable and wildcard of a pattern with a letter. */
function exampleOf(pattern: string): string {
  let [example, from] = ['', 0];
  for (const { start, end } of variablesIn(pattern)) {
    example += `${pattern.slice(from, start)}x`;
    from = end;
  }
  return (example + pattern.slice(from)).replace(/[*?]/g, 'x');
}
