/** Builds the policy changes that the preview of `lockholm key rekey` proposes, and their commands. */

import type { PolicyChange } from '@lockholm/base/aws/shapes/lockholm';
import { shellCommand as sh } from '@lockholm/base/text/printable';
import type { PrincipalNode } from '../../collect/access.ts';

/** The IAM policies to store for one principal. */
export interface IamEdits {
  readonly principal: string;
  /** The new text of each policy, by its name: an ARN, or `NAME of role/ROLE` for an inline policy. */
  readonly policies: ReadonlyMap<string, string>;
}

/**
 * Returns the changes to IAM policies. A managed policy, or the policy of a group, gives the new key to all
 * principals that have it, also to those that do not use the bucket.
 */
export function iamChanges(
  edits: readonly IamEdits[],
  nodes: readonly PrincipalNode[],
): readonly PolicyChange[] {
  const attached = nodes.flatMap(({ name: principal, own }) =>
    [...(own?.identity ?? []), ...(own?.boundary ?? [])].map((policy) => ({ principal, policy })),
  );
  const holders = Map.groupBy(attached, ({ policy }) => policy.name);
  const changes = new Map<string, PolicyChange>();
  for (const { principal, policies } of edits)
    for (const [name, After] of policies) {
      if (changes.has(name)) continue;
      const having = holders.get(name) ?? [];
      const Gains = [...new Set([principal, ...having.map((each) => each.principal)])].sort();
      changes.set(name, { ...locateIamPolicy(name), Before: having[0]?.policy.text, After, Gains });
    }
  return [...changes.values()];
}

function locateIamPolicy(name: string): Pick<PolicyChange, 'Kind' | 'Target' | 'PolicyName'> {
  const [, PolicyName, kind, Target = ''] = /^(\S+) of (user|group|role)\/(\S+)$/.exec(name) ?? [];
  return kind === 'user' || kind === 'group' || kind === 'role'
    ? { Kind: kind, Target, PolicyName }
    : { Kind: 'managed', Target: name };
}

/** Returns the command that stores the changed policy. */
export function commandOf({ Kind, Target, PolicyName = '', After }: PolicyChange): string {
  switch (Kind) {
    case 'key':
      return sh`aws kms put-key-policy --key-id ${Target} --policy-name default --policy ${After}`;
    case 'bucket':
      return sh`aws s3api put-bucket-policy --bucket ${Target} --policy ${After}`;
    case 'managed':
      return sh`aws iam create-policy-version --policy-arn ${Target} --set-as-default --policy-document ${After}`;
    case 'user':
    case 'group':
    case 'role':
      return sh`aws iam ${`put-${Kind}-policy`} ${`--${Kind}-name`} ${Target} --policy-name ${PolicyName} --policy-document ${After}`;
  }
}
