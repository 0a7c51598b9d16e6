/**
 * Describes when an action that changes permissions gives its caller access, for the custody report's search
 * of who can read a resource. `kms:PutKeyPolicy` always gives access, whereas `kms:CreateAlias` gives access
 * only if a policy has a condition on aliases. An "attempt" is an API call that the search tries.
 */

import { rootArn } from '@lockholm/base/ids';
import type { Attempt } from './access-path.ts';

type Limits = Pick<Attempt, 'condition' | 'changedKeys' | 'alsoNeeds'>;

const ALIASES: Limits = {
  condition: 'if that satisfies a policy condition on aliases',
  changedKeys: ['kms:requestalias', 'kms:resourcealiases'],
};
const TAGS: Limits = {
  condition: 'if that satisfies a policy condition on tags',
  changedKeys: ['aws:resourcetag/', 'ec2:resourcetag/'],
};
const REPLICA: Limits = { condition: 'if it can create a replica key' };
const PUBLIC_POLICY: Limits = { condition: 'if a public bucket policy then applies' };

/**
 * These actions give access without a further condition. The report shows the first of these that the caller
 * may perform.
 */
const SUFFICIENT: readonly string[] = [
  'kms:PutKeyPolicy',
  'kms:CreateGrant',
  's3:PutBucketPolicy',
  'ec2:ModifySnapshotAttribute',
  'iam:PutRolePolicy',
  'iam:PutUserPolicy',
  'iam:AttachRolePolicy',
  'iam:AttachUserPolicy',
  'lockholm:PutRootRecipient',
];

/**
 * An action that is in neither `SUFFICIENT` nor `LIMITS` still counts, because the search must never
 * understate access.
 */
const NOT_MODELLED: Limits = { condition: 'if that change leads to more permissions' };

const LIMITS: Readonly<Record<string, Limits>> = {
  'kms:CreateAlias': ALIASES,
  'kms:DeleteAlias': ALIASES,
  'kms:UpdateAlias': ALIASES,
  'kms:TagResource': TAGS,
  'kms:UntagResource': TAGS,
  'kms:ReplicateKey': REPLICA,
  'kms:UpdatePrimaryRegion': REPLICA,
  'ec2:CreateTags': TAGS,
  'ec2:DeleteTags': TAGS,
  'ec2:ModifyVolume': {
    condition: "if that satisfies a policy condition on the volume's size, type or performance",
    changedKeys: ['ec2:volumeiops', 'ec2:volumesize', 'ec2:volumethroughput', 'ec2:volumetype'],
  },
  's3:DeleteBucketPolicy': { condition: 'if only a Deny in the bucket policy prevents access' },
  's3:PutAccountPublicAccessBlock': PUBLIC_POLICY,
  's3:PutBucketPublicAccessBlock': PUBLIC_POLICY,
  'lockholm:PutRootRecipient': {
    alsoNeeds: { action: 'iam:CreateAccessKey', resource: rootArn },
  },
};

/**
 * Adds the conditions from `LIMITS` to attempts that change permissions, and sorts unconditional attempts
 * first.
 */
export function indirectAttempts(attempts: readonly Attempt[]): readonly Attempt[] {
  const rank = ({ action }: Attempt) =>
    SUFFICIENT.includes(action) ? SUFFICIENT.indexOf(action) : SUFFICIENT.length;
  return attempts
    .toSorted((a, b) => rank(a) - rank(b))
    .map((attempt) => ({
      ...attempt,
      ...(LIMITS[attempt.action] ?? (SUFFICIENT.includes(attempt.action) ? {} : NOT_MODELLED)),
    }));
}
