/**
 * Builds the policy of AWS managed keys, and validates new key policies: their size, their syntax, and that
 * they do not lock the caller out.
 */
import type { Target } from '@lockholm/base/aws/call';
import { defaultKeyPolicy } from '@lockholm/base/aws/default-key-policy';
import { DetailedError, ServiceError } from '@lockholm/base/errors';
import { type AccountId, rootArn } from '@lockholm/base/ids';
import { checkNewPolicy, type PolicyDocument, PolicyError, parsePolicy } from '@lockholm/policy/document';
import type { Kms, KmsCall } from '../dependencies.ts';
import { limitExceeded, malformedPolicy, noPolicyDocument, validationError } from '../errors.ts';
import type { ManagedService } from '../model/managed-services.ts';
import { type ConditionSource, conditionValues } from './condition-keys.ts';

/** The service quota "Key policy document size", in bytes. */
const MAX_POLICY_BYTES = 32_768;

/**
 * Returns the policy of an AWS managed key. The service may use the key on the account's behalf, and the
 * account may read its metadata.
 */
export function managedKeyPolicy(account: AccountId, region: string, service: ManagedService): string {
  const { id, name, via = id, usesGrants } = service;
  const use = ['kms:Encrypt', 'kms:Decrypt', 'kms:ReEncrypt*', 'kms:GenerateDataKey*', 'kms:DescribeKey'];
  return JSON.stringify(
    {
      Version: '2012-10-17',
      Id: `auto-${id}-${usesGrants ? 2 : 1}`,
      Statement: [
        {
          Sid: `Allow access through ${name} for all principals in the account that are authorized to use ${name}`,
          Effect: 'Allow',
          Principal: { AWS: '*' },
          Action: usesGrants ? [...use, 'kms:CreateGrant'] : use,
          Resource: '*',
          Condition: {
            StringEquals: {
              'kms:CallerAccount': account,
              'kms:ViaService': `${via}.${region}.amazonaws.com`,
            },
          },
        },
        {
          Sid: 'Allow direct access to key metadata to the account',
          Effect: 'Allow',
          Principal: { AWS: rootArn(account) },
          Action: ['kms:Describe*', 'kms:Get*', 'kms:List*', 'kms:RevokeGrant'],
          Resource: '*',
        },
      ],
    },
    null,
    2,
  );
}

/** The name of the second policy that a key has on AWS while Resource Access Manager shares it. */
export const RAM_POLICY = 'AWS_RAM';

/** Throws ValidationException for any name but `default`, the only policy that a key has. */
export function requirePolicyName(name: string | undefined): void {
  if (name === RAM_POLICY)
    throw validationError('The AWS_RAM policy can only be managed by the RAM service.');
  if (name !== undefined && name !== 'default') throw validationError('Invalid policy name');
}

/** The condition keys of PutKeyPolicy, which the lockout safety check also supplies. */
export const putPolicyConditions = {
  'kms:BypassPolicyLockoutSafetyCheck': 'BypassPolicyLockoutSafetyCheck',
  'kms:PolicyName': 'PolicyName',
} as const;

interface PolicyRequest {
  readonly Policy?: string | undefined;
  readonly BypassPolicyLockoutSafetyCheck?: boolean | undefined;
}

/** The key that gets a policy: `key` if it exists, otherwise `newKey`. */
type PolicySubject = Pick<ConditionSource, 'key' | 'newKey'> & { readonly arn: string };

/**
 * Validates the policy in a request and returns its stored form, or the default policy if there is none.
 * Stored policies are never validated again. Throws MalformedPolicyDocumentException or
 * LimitExceededException.
 */
export async function newKeyPolicy(
  { Policy: text, BypassPolicyLockoutSafetyCheck: bypass = false }: PolicyRequest,
  subject: PolicySubject,
  call: KmsCall,
  kms: Kms,
): Promise<string> {
  if (text === undefined) return defaultKeyPolicy(call.account);
  if (Buffer.byteLength(text) > MAX_POLICY_BYTES)
    throw limitExceeded(`A key policy must not be larger than ${MAX_POLICY_BYTES} bytes.`);
  refuseOverlyPermissive(parse(text));
  const policy = await withPrincipalIds(text, kms);
  if (!bypass) await refuseLockout(policy, subject, call, kms);
  return policy;
}

function parse(text: string): PolicyDocument {
  try {
    checkNewPolicy(text);
    if (!isJson(text)) throw noPolicyDocument();
    return parsePolicy(text, 'key');
  } catch (error) {
    throw error instanceof PolicyError ? malformedPolicy(error.message) : error;
  }
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** The prefixes of single-valued condition keys, with the noun for each in AWS's message. */
const SINGLE_VALUED = [
  ['kms:encryptioncontext:', 'encryption context'],
  ['aws:requesttag/', 'tag'],
] as const;

/**
 * Refuses `ForAllValues` with a single-valued condition key, because that set operator is true if the
 * condition key is absent (KMS developer guide, "Using set operators with condition keys").
 */
function refuseOverlyPermissive({ statements }: PolicyDocument): void {
  for (const { operator, key } of statements.flatMap(({ conditions }) => conditions)) {
    const [, noun] = SINGLE_VALUED.find(([prefix]) => key.toLowerCase().startsWith(prefix)) ?? [];
    if (noun !== undefined && operator.startsWith('ForAllValues:'))
      throw malformedPolicy(
        'OverlyPermissiveCondition: Using the ForAllValues set operator with a single-valued condition key matches ' +
          `requests without the specified ${noun} or with an unspecified ${noun}. To fix, remove ForAllValues.`,
      );
  }
}

/**
 * The lockout safety check: under the new policy, the caller must be authorized for a PutKeyPolicy that is
 * sent in the same way as this call (KMS API reference, "PutKeyPolicy").
 */
async function refuseLockout(policy: string, subject: PolicySubject, call: KmsCall, kms: Kms): Promise<void> {
  const { region } = subject.key ?? subject.newKey ?? call;
  // Copy the audit record, so that this simulated decision is not logged as part of the real call.
  const next = { ...call, region, operation: 'PutKeyPolicy', record: { ...call.record, allowedBy: [] } };
  const target: Target = {
    action: 'kms:PutKeyPolicy',
    resource: subject.arn,
    account: (subject.key ?? call).account,
    policy,
    policyIsRequired: true,
    conditions: conditionValues(putPolicyConditions, {}, subject, next, kms),
  };
  try {
    await kms.authorizer.authorize(next, target);
  } catch (error) {
    if (!(error instanceof ServiceError) || error.code !== 'AccessDeniedException') throw error;
    throw malformedPolicy('The new key policy will not allow you to update the key policy in the future.');
  }
}

/**
 * Replaces the ARNs of users and roles with unique ids, for storage. Throws MalformedPolicyDocumentException
 * for a user or role that does not exist.
 */
async function withPrincipalIds(policy: string, { principals }: Kms): Promise<string> {
  try {
    return await principals.toIds(policy);
  } catch (error) {
    if (!(error instanceof ServiceError)) throw error;
    const message = 'Policy contains a statement with one or more invalid principals.';
    throw error instanceof DetailedError
      ? new DetailedError('MalformedPolicyDocumentException', message, error.detail)
      : malformedPolicy(message);
  }
}
