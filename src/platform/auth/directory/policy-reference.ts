/**
 * Looks up managed policies by ARN or by stored reference.
 *
 * Database rows refer to a customer managed policy by its unique id, and to an AWS managed policy by its ARN,
 * which no tenant can claim. Clients refer to both by ARN.
 */
import { ServiceError } from '@lockholm/base/errors';
import type { AccountId } from '@lockholm/base/ids';
import { parseIamArn } from '@lockholm/base/ids';
import type { Directory } from './directory.ts';
import { entityArn, type ManagedPolicy, type StoredEntity } from './entity.ts';
import { invalidInput, noSuchEntity } from './errors.ts';
import { awsPolicies } from './managed-policies.ts';

const AWS_POLICY = 'arn:aws:iam::aws:policy/';

export interface FoundPolicy {
  readonly reference: string;
  readonly arn: string;
  readonly name: string;
  readonly path: string;
  /** The document of the default version. */
  readonly document: string;
  /** The policy's row. It is undefined for AWS managed policies, which are not in the database. */
  readonly stored: StoredEntity<'policy'> | undefined;
}

/**
 * Looks up a policy. Throws ValidationError or InvalidInput for a malformed ARN, NoSuchEntity for an unknown
 * policy.
 */
export async function requirePolicy(
  directory: Directory,
  account: AccountId,
  arn: string,
): Promise<FoundPolicy> {
  const found = await findPolicy(directory, account, arn);
  if (found === undefined) throw noSuchPolicy(arn, 'was not found');
  return found;
}

/**
 * Like `requirePolicy`, with the message that AWS uses when a policy is attached to an identity or a session.
 */
export async function requireAttachablePolicy(
  directory: Directory,
  account: AccountId,
  arn: string,
): Promise<FoundPolicy> {
  const found = await findPolicy(directory, account, arn);
  if (found === undefined) throw noSuchPolicy(arn, 'does not exist or is not attachable');
  return found;
}

/** Returns AWS's error. For an AWS managed policy it adds advice, because that policy may exist on AWS. */
function noSuchPolicy(arn: string, problem: string): ServiceError {
  const advice = arn.startsWith(AWS_POLICY)
    ? ' Lockholm has only the AWS managed policies in docs/reference/compatibility.md#aws-managed-policies.' +
      ' To use another, create a customer managed policy with its document.'
    : '';
  return noSuchEntity(`Policy ${arn} ${problem}.${advice}`);
}

async function findPolicy(
  directory: Directory,
  account: AccountId,
  arn: string,
): Promise<FoundPolicy | undefined> {
  if (arn.startsWith(AWS_POLICY)) return awsPolicy(arn);
  if (!arn.startsWith('arn:'))
    throw new ServiceError('ValidationError', 'Invalid ARN:  Could not be parsed!');
  const { account: owner, type, name = '' } = parseIamArn(arn) ?? {};
  if (type !== 'policy') throw invalidInput(`ARN ${arn} is not valid.`);
  const stored = owner === account ? await directory.find(account, 'policy', name) : undefined;
  return stored && entityArn('policy', stored.value) === arn ? customerPolicy(stored) : undefined;
}

/**
 * Resolves a stored reference. Returns undefined if the policy was deleted, which cannot happen while it is
 * attached.
 */
export async function loadPolicy(directory: Directory, reference: string): Promise<FoundPolicy | undefined> {
  if (reference.startsWith(AWS_POLICY)) return awsPolicy(reference);
  const stored = await directory.byId('policy', reference);
  return stored && customerPolicy(stored);
}

function awsPolicy(arn: string): FoundPolicy | undefined {
  const found = awsPolicies.get(arn);
  return (
    found && {
      reference: arn,
      arn,
      name: found.name,
      path: found.path,
      document: found.document,
      stored: undefined,
    }
  );
}

const customerPolicy = (stored: StoredEntity<'policy'>): FoundPolicy => ({
  reference: stored.value.id,
  arn: entityArn('policy', stored.value),
  name: stored.value.name,
  path: stored.value.path,
  document: defaultDocument(stored.value),
  stored,
});

/** Returns the document of the policy's default version, which is the one that is evaluated. */
export function defaultDocument({ versions, defaultVersion }: ManagedPolicy): string {
  const version = versions.find(({ id }) => id === defaultVersion);
  if (version === undefined) throw new Error(`policy version ${defaultVersion} is missing`);
  return version.document;
}
