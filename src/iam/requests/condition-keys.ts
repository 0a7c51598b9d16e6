/**
 * The condition keys of IAM's own actions. Administrators use them to delegate the management of specific
 * users or policies. Source: service authorization reference, "AWS Identity and Access Management (IAM)".
 */
import type { ConditionValues } from '@lockholm/base/aws/call';
import type { Tag } from '@lockholm/base/aws/shapes/iam';
import type { AccountId } from '@lockholm/base/ids';
import { parseIamArn } from '@lockholm/base/ids';
import type { Directory } from '@lockholm/platform/auth/directory/directory';
import type { EntityKind, Role, User } from '@lockholm/platform/auth/directory/entity';
import { loadPolicy } from '@lockholm/platform/auth/directory/policy-reference';
import { tagCondition } from '@lockholm/platform/auth/tag-conditions';

/** The members of inputs that have a condition key. */
export interface Conditional {
  readonly Tags?: readonly Tag[];
  readonly TagKeys?: readonly string[];
  readonly AWSServiceName?: string;
  readonly PolicyArn?: string;
  readonly PermissionsBoundary?: string;
}

const kinds: ReadonlySet<string> = new Set<EntityKind>([
  'user',
  'group',
  'role',
  'policy',
  'instance-profile',
  'oidc-provider',
]);
const isKind = (text: string): text is EntityKind => kinds.has(text);

/** For these operations, `iam:PermissionsBoundary` defaults to the current boundary of the user or role. */
const SEES_BOUNDARY =
  /^(?:(?:Attach|Detach|Put|Delete)(?:User|Role)(?:Policy|PermissionsBoundary)|(?:Delete|Get|Update)Role|UpdateRoleDescription|UpdateAssumeRolePolicy)$/;
const NAMES_POLICY = /^(?:Attach|Detach)(?:User|Group|Role)Policy$/;

const one = (value: string | undefined): ConditionValues => (value === undefined ? undefined : [value]);

/** Translates the lower-case key `iam:ResourceTag/<name>` to its synonym `aws:ResourceTag/<name>`. */
export const globalTagKey = (key: string): string => key.replace(/^iam:resourcetag\//, 'aws:resourcetag/');

/** Returns a lookup function for lower-case condition keys. It loads the entity only if a policy needs it. */
export function iamConditions(
  operation: string,
  input: Conditional,
  resource: string,
  account: AccountId,
  directory: Directory,
) {
  return (key: string): ConditionValues | Promise<ConditionValues> => {
    const tags = { resource: undefined, added: input.Tags, removed: input.TagKeys };
    switch (key.split('/', 1)[0]) {
      case 'aws:resourcetag':
      case 'iam:resourcetag':
        return findByArn(directory, account, resource).then((entity) =>
          tagCondition(globalTagKey(key), { ...tags, resource: entity?.tags }),
        );
      case 'iam:awsservicename':
        return one(input.AWSServiceName);
      case 'iam:policyarn':
        return NAMES_POLICY.test(operation) ? one(input.PolicyArn) : undefined;
      case 'iam:permissionsboundary':
        if (input.PermissionsBoundary !== undefined) return [input.PermissionsBoundary];
        return SEES_BOUNDARY.test(operation) ? boundaryOf(directory, account, resource) : undefined;
      default:
        return tagCondition(key, tags);
    }
  };
}

async function findByArn(directory: Directory, account: AccountId, arn: string) {
  const { account: owner, type: kind = '', name = '' } = parseIamArn(arn) ?? {};
  // A caller can name any ARN, and must not learn the tags of another account's entities through its own
  // policies.
  if (owner !== account || !isKind(kind)) return undefined;
  return (await directory.find(account, kind, name))?.value;
}

async function boundaryOf(directory: Directory, account: AccountId, arn: string): Promise<ConditionValues> {
  const { boundary = null } = ((await findByArn(directory, account, arn)) ?? {}) as Partial<User | Role>;
  return boundary === null ? undefined : one((await loadPolicy(directory, boundary))?.arn);
}
