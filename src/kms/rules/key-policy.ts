/** Default key policies, and the checks of a new policy: size, syntax, and that the caller is not locked out. */
import type { Caller } from '../../core/call.ts';
import { ServiceError } from '../../core/errors.ts';
import { type AccountId, rootArn } from '../../core/ids.ts';
import { StepBudget } from '../../core/step-budget.ts';
import { type CompiledStatement, compilePolicy, matchStatement } from '../../identity/policy/compile.ts';
import { type PolicyDocument, PolicyError, parsePolicy } from '../../identity/policy/document.ts';
import { principalOf } from '../../identity/principal-of.ts';
import { limitExceeded, malformedPolicy, noPolicyDocument, validationError } from '../errors.ts';
import type { Kms, KmsCall } from '../kms.ts';
import type { ManagedService } from './managed-services.ts';

/** Bytes: the service quota "Key policy document size". */
const MAX_POLICY_BYTES = 32_768;

/** Returns AWS's default policy, which delegates all access to the account and its identity policies. */
export function defaultKeyPolicy(account: AccountId): string {
  return JSON.stringify(
    {
      Version: '2012-10-17',
      Id: 'key-default-1',
      Statement: [
        {
          Sid: 'Enable IAM User Permissions',
          Effect: 'Allow',
          Principal: { AWS: rootArn(account) },
          Action: 'kms:*',
          Resource: '*',
        },
      ],
    },
    null,
    2,
  );
}

/** Returns the policy of an AWS managed key: its service uses it for the account, which can only read its metadata. */
export function managedKeyPolicy(account: AccountId, region: string, service: ManagedService): string {
  const { id, name, via = id } = service;
  const use = ['kms:Encrypt', 'kms:Decrypt', 'kms:ReEncrypt*', 'kms:GenerateDataKey*', 'kms:DescribeKey'];
  return JSON.stringify(
    {
      Version: '2012-10-17',
      Id: `auto-${id}-1`,
      Statement: [
        {
          Sid: `Allow access through ${name} for all principals in the account that are authorized to use ${name}`,
          Effect: 'Allow',
          Principal: { AWS: '*' },
          Action: use,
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

/** Throws ValidationException for any name but `default`, the only policy that a key has. */
export function requirePolicyName(name: string | undefined): void {
  if (name !== undefined && name !== 'default') throw validationError('Invalid policy name');
}

/**
 * Checks a policy's size and syntax and, unless bypassed, that the caller could still change it. `key` is the ARN of
 * the key that gets the policy. Throws MalformedPolicyDocumentException or LimitExceededException.
 */
export function requireAcceptablePolicy(
  text: string,
  key: string,
  caller: Caller,
  bypassLockoutCheck: boolean,
): void {
  if (Buffer.byteLength(text) > MAX_POLICY_BYTES)
    throw limitExceeded(`A key policy must not be larger than ${MAX_POLICY_BYTES} bytes.`);
  const policy = parse(text);
  if (!bypassLockoutCheck && !letsChangePolicy(policy, key, caller))
    throw malformedPolicy('The new key policy will not allow you to update the key policy in the future.');
}

function parse(text: string): PolicyDocument {
  if (!isJson(text)) throw noPolicyDocument();
  try {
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

/**
 * The lockout safety check: the caller must be able to replace the new policy (KMS developer guide, "Default key
 * policy"). Conditions may evaluate differently next time, so a conditional Allow is ignored and a conditional Deny
 * counts.
 */
function letsChangePolicy(
  { statements, variables }: PolicyDocument,
  resource: string,
  caller: Caller,
): boolean {
  const counted = statements
    .filter(({ effect, conditions }) => effect === 'Deny' || conditions.length === 0)
    .map((statement) => ({ ...statement, conditions: [] }));
  const { allow, deny } = compilePolicy({ statements: counted, variables }, 'new');
  const request = {
    principal: principalOf(caller),
    action: 'kms:putkeypolicy',
    resource,
    context: new Map(),
    budget: new StepBudget(),
  };
  const covers = (statement: CompiledStatement): boolean =>
    matchStatement(statement, request, false) !== undefined;
  return allow.some(covers) && !deny.some(covers);
}

interface PolicyRequest {
  readonly Policy?: string | undefined;
  readonly BypassPolicyLockoutSafetyCheck?: boolean | undefined;
}

/** Validates a new key's policy and returns its stored form, or the default policy. `key` is the key's ARN. */
export async function newKeyPolicy(
  { Policy: policy, BypassPolicyLockoutSafetyCheck: bypass = false }: PolicyRequest,
  key: string,
  { account, caller }: KmsCall,
  kms: Kms,
): Promise<string> {
  if (policy === undefined) return defaultKeyPolicy(account);
  requireAcceptablePolicy(policy, key, caller, bypass);
  return withPrincipalIds(policy, kms);
}

/**
 * Replaces the ARNs of users and roles with unique ids, for storage. Throws MalformedPolicyDocumentException for a user
 * or role that does not exist.
 */
export async function withPrincipalIds(policy: string, { principals }: Kms): Promise<string> {
  try {
    return await principals.toIds(policy);
  } catch (error) {
    if (!(error instanceof ServiceError)) throw error;
    throw malformedPolicy('Policy contains a statement with one or more invalid principals.');
  }
}
