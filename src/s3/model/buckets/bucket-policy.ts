/** Validates bucket policies before they are stored. The error messages are S3's. */
import type { Call } from '@lockholm/base/aws/call';
import { DetailedError, ServiceError } from '@lockholm/base/errors';
import type { StepBudget } from '@lockholm/base/scheduling/step-budget';
import {
  checkNewPolicy,
  type PolicyDocument,
  PolicyError,
  parsePolicy,
  type Statement,
} from '@lockholm/policy/document';
import { compileWildcards, matches } from '@lockholm/policy/pattern';
import type { S3 } from '../../dependencies.ts';
import { accessDenied, malformedPolicy } from '../../errors.ts';
import { effects } from '../access-by-action.ts';
import { bucketArn } from '../names.ts';
import type { BucketRow } from '../rows.ts';
import { awsActions } from './aws-actions.ts';
import { isBlocked, reachOf } from './public-access.ts';

/** The maximum policy size (S3 user guide, "Policies and permissions in Amazon S3"). */
const MAX_POLICY_BYTES = 20 * 1024;

type ResourceType = (typeof awsActions)[string];

/** AWS's actions and Lockholm's own, in lower case, with the type of resource that each applies to. */
const ACTIONS: ReadonlyMap<string, ResourceType> = new Map(
  Object.keys({ ...awsActions, ...effects }).map((name) => [
    `s3:${name.toLowerCase()}`,
    awsActions[name] ?? 'other',
  ]),
);

/**
 * Validates a policy and returns it in stored form, in which unique ids replace the ARNs of users and roles.
 * Throws MalformedPolicy, or AccessDenied if Block Public Access forbids it.
 */
export async function validateBucketPolicy(
  text: string,
  { id, value }: { readonly id: string; readonly value: Pick<BucketRow, 'account' | 'publicAccessBlock'> },
  { caller, budget }: Call<never>,
  { principals, rows }: Pick<S3, 'principals' | 'rows'>,
): Promise<string> {
  if (Buffer.byteLength(text) > MAX_POLICY_BYTES)
    throw malformedPolicy('Policies must not exceed the maximum allowed size of 20480 bytes');
  const { statements } = parse(text);
  for (const statement of statements) checkStatement(statement, id, budget);
  const stored = await withIds(text, principals);
  if (reachOf(statements).isPublic && (await isBlocked('BlockPublicPolicy', value, rows)))
    throw accessDenied(
      `User: ${caller.arn} is not authorized to perform: s3:PutBucketPolicy on resource: "${bucketArn(id)}" because public policies are prevented by the BlockPublicPolicy setting in S3 Block Public Access.`,
    );
  return stored;
}

function checkStatement(
  { action, resource, effect, principal }: Statement,
  bucket: string,
  budget: StepBudget,
): void {
  if (action.values.length === 0) throw malformedPolicy('Missing required field Action');
  if (resource?.values.length === 0) throw malformedPolicy('Missing required field Resource');
  const invalid = action.values.find((name) => !namesAction(name, budget));
  if (invalid !== undefined) throw malformedPolicy('Policy has invalid action', { Detail: invalid });
  if (!resource?.values.every((name) => isResourceOfBucket(name, bucket, budget)))
    throw malformedPolicy('Policy has invalid resource');
  // S3 also refuses such an Allow. It is accepted here, because it grants nothing by mistake.
  if (effect === 'Deny' && !action.not && !resource.not) {
    const types = new Set(resource.values.flatMap(typesMatchedBy));
    const Detail = action.values.find((name) => !namesAction(name, budget, types));
    if (Detail !== undefined)
      throw malformedPolicy('Action does not apply to any resource(s) in statement', { Detail });
  }
  if (effect === 'Allow' && principal?.not) throw malformedPolicy('Allow with NotPrincipal is not allowed.');
  // These principal types could never match an S3 caller in Lockholm.
  const unusable = principal?.values.find(({ kind }) => kind === 'CanonicalUser' || kind === 'Federated');
  if (unusable) throw invalidPrincipal(`"${unusable.kind}":${JSON.stringify(unusable.name)}`);
}

const invalidPrincipal = (Detail: string | undefined): ServiceError =>
  malformedPolicy('Invalid principal in policy', Detail === undefined ? {} : { Detail });

/**
 * Whether the pattern matches an action of S3, and one for a resource of the `types` if they are given. A
 * Deny of any other pattern would protect nothing.
 */
function namesAction(pattern: string, budget: StepBudget, types?: ReadonlySet<ResourceType>): boolean {
  const name = pattern.toLowerCase();
  const applies = (type: ResourceType) => types?.has(type) ?? true;
  if (name === '*') return true;
  const exact = ACTIONS.get(name);
  if (exact !== undefined) return exact === 'other' || applies(exact);
  const glob = compileWildcards(name);
  return (
    name.startsWith('s3:') &&
    ACTIONS.entries().some(([action, type]) => applies(type) && matches(glob, action, budget))
  );
}

/** Returns the types of resource that an ARN pattern can match. A `*` also matches the slash before a key. */
function typesMatchedBy(resource: string): readonly ResourceType[] {
  if (resource.includes('/')) return ['object'];
  return resource.includes('*') ? ['bucket', 'object'] : ['bucket'];
}

/** Whether the pattern can match the bucket or an object in it. */
function isResourceOfBucket(resource: string, bucket: string, budget: StepBudget): boolean {
  const [, name] = /^arn:aws:s3:::([^/]*)/.exec(resource) ?? [];
  return resource === '*' || (name !== undefined && matches(compileWildcards(name), bucket, budget));
}

async function withIds(text: string, principals: S3['principals']): Promise<string> {
  try {
    return await principals.toIds(text);
  } catch (error) {
    if (!(error instanceof ServiceError)) throw error;
    throw invalidPrincipal(error instanceof DetailedError ? error.detail : undefined);
  }
}

function parse(text: string): PolicyDocument {
  try {
    checkNewPolicy(text);
    if (!isObject(text)) throw malformedPolicy("Policies must be valid JSON and the first byte must be '{'");
    return parsePolicy(text, 'resource');
  } catch (error) {
    throw error instanceof PolicyError ? toS3Error(error) : error;
  }
}

function isObject(text: string): boolean {
  try {
    JSON.parse(text);
    return text.startsWith('{');
  } catch {
    return false;
  }
}

function toS3Error({ defect, message }: PolicyError): ServiceError {
  if (defect?.kind === 'invalid-principal') return invalidPrincipal(defect.principal);
  return malformedPolicy(
    defect?.kind === 'missing-element' ? `Missing required field ${defect.element}` : message,
  );
}
