/**
 * Validates new identity-based policies. The order of checks and the messages follow moto's imitation of IAM:
 * see put-on-identity.json in test/vectors/README.md.
 */

import { checkingPolicy, malformedPolicy } from '@lockholm/platform/auth/directory/errors';
import {
  LEGACY_PARSING,
  type PolicyDocument,
  PolicyError,
  parsePolicy,
  type Statement,
} from '@lockholm/policy/document';
import { requireSize, requireValidSids } from './validation.ts';

/**
 * Validates a policy of at most `limit` characters. Throws MalformedPolicyDocument or LimitExceeded. Only
 * managed policies must have version 2012-10-17.
 */
export function requireIdentityPolicy(document: string, kind: 'managed' | 'inline', limit: number): void {
  requireSize(document, limit);
  const policy = readStructure(document);
  if (kind === 'managed' && (JSON.parse(document) as { Version?: unknown }).Version !== '2012-10-17')
    throw malformedPolicy('Policy document must be version 2012-10-17 or greater.');
  if (policy instanceof PolicyError) throw malformedPolicy(LEGACY_PARSING, policy);
  const { statements } = policy;
  const resources = statements.flatMap(({ resource }) => resource?.values ?? []);
  const incomplete = resources.find(isLegacyArn);
  if (incomplete !== undefined)
    throw malformedPolicy(LEGACY_PARSING, new PolicyError(`Resource ${incomplete} is not a complete ARN.`));
  requireValidSids(policy);
  const refusal = firstOf(resources, refusalOfResource) ?? firstOf(statements, refusalOfStatement);
  if (refusal !== undefined) throw malformedPolicy(refusal);
  // A policy that these rules accept must also parse when it is evaluated.
  checkingPolicy(() => parsePolicy(document, 'identity'));
}

/** Parses the policy. Returns the error if its structure is valid but a value is not. */
function readStructure(document: string): PolicyDocument | PolicyError {
  try {
    return parsePolicy(document, 'new-identity');
  } catch (error) {
    if (!(error instanceof PolicyError)) throw error;
    if (error.defect?.kind !== 'invalid-value') throw malformedPolicy(error.answer, error);
    return error;
  }
}

function firstOf<T>(values: readonly T[], refusalOf: (value: T) => string | undefined): string | undefined {
  for (const value of values) {
    const refusal = refusalOf(value);
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}

function refusalOfStatement({ action, resource }: Statement): string | undefined {
  if (action.values.length === 0) return 'Policy statement must contain actions.';
  const refusal = firstOf(action.values, refusalOfAction);
  if (refusal !== undefined) return refusal;
  return resource?.values.length ? undefined : 'Policy statement must contain resources.';
}

function refusalOfAction(action: string): string | undefined {
  if (action === '*' || action === '*:*') return undefined;
  const [vendor = '', ...names] = action.split(':');
  if (names.length === 0) return 'Actions/Conditions must be prefaced by a vendor, e.g., iam, sdb, ec2, etc.';
  if (names.length > 1) return 'Actions/Condition can contain only one colon.';
  return /^[a-zA-Z0-9.-]+$/.test(vendor) ? undefined : `Vendor ${vendor} is not valid`;
}

const PARTITION = /^(?:aws[a-z-]*\*?|\*)$/;

/** Whether the ARN lacks a service or has only five parts. AWS refuses it with "failed legacy parsing". */
function isLegacyArn(resource: string): boolean {
  const parts = resource.split(':');
  const [, partition = '', service] = parts;
  return PARTITION.test(partition) && (service === '' || parts.length === 5);
}

const IAM_PATH =
  /^(?:\*|root$|(?:user|federated-user|role|group|instance-profile|mfa|server-certificate|policy|sms-mfa|saml-provider|oidc-provider|report|access-report)\/)/;

function refusalOfResource(resource: string): string | undefined {
  if (resource === '*') return undefined;
  const parts = resource.split(':');
  const [, partition = '', service = '', region = '', account = '', ...rest] = parts;
  if (parts.length === 1) return `Resource ${resource} must be in ARN format or "*".`;
  if (!PARTITION.test(partition))
    return `Partition "${partition}" is not valid for resource "${completed(parts)}".`;
  if (service === '' || /[*?]/.test(service))
    return 'Resource vendor must be fully qualified and cannot contain regexes.';
  const hasRegion = region !== '' && region !== '*';
  if (service === 'iam' && hasRegion) return `IAM resource ${resource} cannot contain region information.`;
  // Access point ARNs do have a Region, but they also have an account.
  if (service === 's3' && hasRegion && account === '')
    return `Resource ${resource} can not contain region information.`;
  if (service === 'iam' && rest.length > 0 && !IAM_PATH.test(rest.join(':')))
    return 'IAM resource path must either be "*", root, or start with user/, federated-user/, role/, group/, instance-profile/, mfa/, server-certificate/, policy/, sms-mfa/, saml-provider/, oidc-provider/, report/, access-report/.';
  return undefined;
}

/** Pads an ARN to six parts with `*`, as IAM does in error messages. */
const completed = ([, ...parts]: readonly string[]): string =>
  ['arn', ...parts, ...Array(Math.max(0, 5 - parts.length)).fill('*')].join(':');
