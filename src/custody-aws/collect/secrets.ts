/**
 * Describes how the custody report on AWS lists the secrets of Secrets Manager, reads their keys, and finds
 * who they are shared with. kind.ts runs this definition.
 */

import { actionsOn } from './actions.ts';
import type { CallResult } from './calls.ts';
import { policyOpenings } from './external-principals.ts';
import { defineKind, type ExamineKind, keyOr, type NamedResource } from './kind.ts';

type Secret = NonNullable<CallResult<'secretsmanager:ListSecrets'>['SecretList']>[number];

/**
 * Whether Secrets Manager withholds the policy because the secret is scheduled for deletion. No one can read
 * such a secret through the API until it is restored. It stays in the report, because AWS still has it.
 */
async function isPolicyWithheld({ DeletedDate }: Secret, { arn, scope }: NamedResource): Promise<boolean> {
  const { error } = await scope.tryCall('secretsmanager:GetResourcePolicy', { SecretId: arn });
  if (error !== 'InvalidRequestException') return false;
  if (DeletedDate !== undefined) return true;
  // The error has other causes too, but the deletion may have been scheduled since the secret was listed.
  const current = await scope.call('secretsmanager:DescribeSecret', { SecretId: arn });
  return current?.DeletedDate !== undefined;
}

/** Whether a replicated secret may have a copy in a Region that the user left out. */
async function mayHaveUnexaminedCopy(
  { PrimaryRegion }: Secret,
  { arn, scope }: NamedResource,
): Promise<boolean> {
  if (!PrimaryRegion || scope.account.only.length === 0) return false;
  // Only the primary lists the replicas, so it is checked for all of them.
  if (PrimaryRegion !== scope.region) return !scope.examines(PrimaryRegion);
  const { output } = await scope.tryCall('secretsmanager:DescribeSecret', { SecretId: arn });
  if (output === undefined) return true;
  return (output.ReplicationStatus ?? []).some(({ Region = '' }) => !scope.examines(Region));
}

export const secretKind: ExamineKind = defineKind({
  kind: 'Secret',
  list: async (scope) =>
    (await scope.call('secretsmanager:ListSecrets', { IncludePlannedDeletion: true, MaxResults: 100 }))
      ?.SecretList,
  name: (secret) => secret.Name,
  arn: (name, scope, { ARN }) => ARN ?? scope.arn('secretsmanager', `secret:${name}`),
  async key(item, secret) {
    const { arn, scope } = secret;
    if (await mayHaveUnexaminedCopy(item, secret))
      scope
        .about(undefined)
        .addGap('data', 'A secret has replicas, perhaps in a Region that was not examined');
    const answer = await scope.call('secretsmanager:ListSecretVersionIds', {
      SecretId: arn,
      IncludeDeprecated: true,
      MaxResults: 100,
    });
    const keys = new Set([
      item.KmsKeyId,
      ...(answer?.Versions ?? []).flatMap(({ KmsKeyIds = [] }) => KmsKeyIds),
    ]);
    return [...keys].map((key) =>
      key === 'DefaultEncryptionKey' ? 'aws-managed' : keyOr(key, 'aws-managed'),
    );
  },
  async openings(item, secret) {
    if (await isPolicyWithheld(item, secret)) return undefined;
    const { arn, scope } = secret;
    const answer = await scope.call('secretsmanager:GetResourcePolicy', { SecretId: arn });
    return policyOpenings(scope, answer?.ResourcePolicy, { arn, ...actionsOn.secret });
  },
});
