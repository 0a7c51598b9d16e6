/**
 * Parses the claims that AWS defines for web identity tokens. They set session tags (IAM user guide, "Pass
 * session tags in AWS STS") and a source identity ("Monitor and control actions taken with assumed roles"),
 * or limit the roles that the token may assume.
 */

import type { WebIdentity } from '@lockholm/base/aws/call';
import { operations, type Tag } from '@lockholm/base/aws/shapes/sts';
import { ServiceError } from '@lockholm/base/errors';
import { isObject } from '@lockholm/base/text/json';
import { compileValidator } from '@lockholm/platform/api/json/validate';
import type { JWTPayload } from 'jose';

const NAMESPACE = 'https://aws.amazon.com/';
const TAGS = `${NAMESPACE}tags`;
const PRINCIPAL_TAGS = `${TAGS}/principal_tags`;
const TRANSITIVE_KEYS = `${TAGS}/transitive_tag_keys`;
const SOURCE_IDENTITY = `${NAMESPACE}source_identity`;
const ROLES = `${NAMESPACE}roles`;

type Claim = readonly [name: string, value: unknown];

/** Checks the lengths and patterns that apply to the same values in an AssumeRole request. */
const validate = compileValidator({ ...operations.AssumeRole.input, required: [] });

/**
 * Returns what a verified token's claims in AWS's namespace request. Throws IDPRejectedClaim if one of them
 * is malformed or unknown, because ignoring it could lift a restriction that the issuer intends.
 */
export function parseAwsClaims(payload: JWTPayload): Pick<WebIdentity, 'attributes' | 'roles'> {
  const Tags: Tag[] = [];
  let TransitiveTagKeys: readonly string[] | undefined;
  let SourceIdentity: string | undefined;
  let roles: readonly string[] | undefined;
  for (const claim of Object.entries(payload).flatMap(flatten)) {
    const [name] = claim;
    if (name.startsWith(`${PRINCIPAL_TAGS}/`))
      Tags.push({ Key: name.slice(PRINCIPAL_TAGS.length + 1), Value: requireString(claim) });
    else if (name === TRANSITIVE_KEYS)
      TransitiveTagKeys = [...(TransitiveTagKeys ?? []), ...requireStrings(claim)];
    else if (name === SOURCE_IDENTITY) SourceIdentity = requireString(claim);
    else if (name === ROLES) roles = requireStrings(claim);
    else if (name.startsWith(NAMESPACE)) throw rejected(claim, 'is not supported');
  }
  const attributes = { ...(Tags.length > 0 && { Tags }), TransitiveTagKeys, SourceIdentity };
  try {
    validate(attributes);
  } catch (error) {
    throw error instanceof ServiceError ? new ServiceError('IDPRejectedClaim', error.message) : error;
  }
  return { attributes, ...(roles && { roles }) };
}

/** Converts session tags from AWS's nested format to its flattened format, which has a claim for each tag. */
function flatten(claim: Claim): readonly Claim[] {
  const [name, value] = claim;
  if (name !== TAGS && name !== PRINCIPAL_TAGS) return [claim];
  if (!isObject(value)) throw rejected(claim, 'must be an object');
  return Object.entries(value).flatMap(([member, inner]) => flatten([`${name}/${member}`, inner]));
}

function requireStrings(claim: Claim): readonly string[] {
  const values = [claim[1]].flat();
  if (values.every((value) => typeof value === 'string')) return values;
  throw rejected(claim, 'must be a string or a list of strings');
}

function requireString(claim: Claim): string {
  const [value, ...others] = requireStrings(claim);
  if (value === undefined || others.length > 0) throw rejected(claim, 'must have exactly one value');
  return value;
}

const rejected = ([name]: Claim, problem: string): ServiceError =>
  new ServiceError('IDPRejectedClaim', `The claim ${name.slice(0, 255)} ${problem}.`);
