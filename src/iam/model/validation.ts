/** IAM's quotas (IAM user guide, "IAM and AWS STS quotas"), and validation of tags and policies. */

import type { Tag } from '@lockholm/base/aws/shapes/iam';
import { MAX_TAGS, tagValidator } from '@lockholm/base/aws/tags';
import type { AccountId } from '@lockholm/base/ids';
import type { Directory } from '@lockholm/platform/auth/directory/directory';
import {
  checkingPolicy,
  invalidInput,
  limitExceeded,
  malformedPolicy,
} from '@lockholm/platform/auth/directory/errors';
import { requireAttachablePolicy } from '@lockholm/platform/auth/directory/policy-reference';
import { checkNewPolicy, type PolicyDocument, parsePolicy } from '@lockholm/policy/document';

export const limits = {
  accessKeysPerUser: 2,
  groupsPerUser: 10,
  attachedPolicies: 20,
  policyVersions: 5,
  clientIds: 100,
  /** AWS has no such quota. GetAccountAuthorizationDetails cannot split a role's profiles across pages. */
  instanceProfilesPerRole: 100,
  /** This and the following limits are in characters, not counting white space. */
  managedPolicy: 6144,
  trustPolicy: 4096,
  inlinePolicies: { user: 2048, group: 5120, role: 10_240 },
} as const;

/** Returns the size of a policy. White space does not count (IAM user guide, "IAM and AWS STS quotas"). */
const sizeOf = (document: string): number => document.replace(/\s+/g, '').length;

/** Parses and validates a trust policy. Throws MalformedPolicyDocument or LimitExceeded. */
export function requireTrustPolicy(document: string): PolicyDocument {
  requireSize(document, limits.trustPolicy);
  const policy = checkingPolicy(() => parsePolicy(document, 'trust'));
  requireValidSids(policy);
  if (policy.statements.some(({ action }) => action.values.length === 0))
    throw malformedPolicy('Missing required field Action');
  return policy;
}

/**
 * Throws LimitExceeded if the document has more than `limit` characters, not counting white space, and
 * MalformedPolicyDocument if `checkNewPolicy` refuses it.
 */
export function requireSize(document: string, limit: number): void {
  if (sizeOf(document) > limit) throw limitExceeded(`Cannot exceed quota for PolicySize: ${limit}`);
  checkingPolicy(() => checkNewPolicy(document));
}

/** Throws MalformedPolicyDocument if a Sid is repeated or not alphanumeric. KMS and S3 accept any text. */
export function requireValidSids({ statements }: PolicyDocument): void {
  // A statement without a Sid has its position as its id.
  const sids = statements.map(({ id }) => id).filter((id, index) => id !== String(index));
  if (new Set(sids).size !== sids.length)
    throw malformedPolicy('Statement IDs (SID) in a single policy must be unique.');
  if (sids.some((sid) => /[^0-9A-Za-z]/.test(sid)))
    throw malformedPolicy(
      'Statement IDs (SID) must be alpha-numeric. Check that your input satisfies the regular expression [0-9A-Za-z]*',
    );
}

/**
 * The most characters in an entity's inline policies, including white space. AWS's quota ignores white space,
 * and alone would allow 20 MB in one database row.
 */
const MAX_INLINE_TEXT = 256 * 1024;

/**
 * Throws LimitExceeded if the combined size of an entity's inline policies exceeds the quota for its kind.
 */
export function requireInlinePolicyQuota(
  kind: 'user' | 'group' | 'role',
  name: string,
  inline: Readonly<Record<string, string>>,
): void {
  const limit = limits.inlinePolicies[kind];
  const size = Object.values(inline).reduce((sum, document) => sum + sizeOf(document), 0);
  if (Object.values(inline).reduce((sum, { length }) => sum + length, 0) > MAX_INLINE_TEXT)
    throw limitExceeded(
      `The inline policies of ${kind} ${name} exceed ${MAX_INLINE_TEXT} characters including white space.`,
    );
  if (size > limit) throw limitExceeded(`Maximum policy size of ${limit} bytes exceeded for ${kind} ${name}`);
}

/**
 * Returns `tags`. Throws LimitExceeded for too many, and the error from `refuse` for duplicate or reserved
 * keys.
 */
export const requireValidTags = (tags: readonly Tag[], refuse = invalidInput): readonly Tag[] =>
  tagValidator<Tag>(
    ({ Key, Value }) => [Key.toLowerCase(), Value],
    [
      [
        'duplicateKey',
        () => refuse('Duplicate tag keys found. Please note that Tag keys are case insensitive.'),
      ],
      [
        'reservedKey',
        () => refuse('System tags (tags that start with aws:) cannot be added, modified or deleted.'),
      ],
      ['tooMany', () => limitExceeded(`Cannot exceed quota for TagsPerResource: ${MAX_TAGS}`)],
    ],
  )(tags);

/**
 * Resolves the ARN of a permissions boundary. `counted` is the change that increments the policy's usage
 * count.
 */
export async function boundaryFrom(directory: Directory, account: AccountId, arn: string | undefined) {
  if (arn === undefined) return { boundary: null, counted: {} };
  const policy = await requireAttachablePolicy(directory, account, arn);
  const counted = policy.stored
    ? await directory.change('policy', policy.stored, { boundaries: policy.stored.value.boundaries + 1 })
    : {};
  return { boundary: policy.reference, counted };
}

/** Returns the change that decrements a usage count of a policy. It is empty for AWS managed policies. */
export async function releasePolicy(
  directory: Directory,
  reference: string | null,
  counter: 'attachments' | 'boundaries',
) {
  const stored =
    reference?.startsWith('arn:') === false ? await directory.byId('policy', reference) : undefined;
  return stored === undefined
    ? {}
    : directory.change('policy', stored, { [counter]: stored.value[counter] - 1 });
}
