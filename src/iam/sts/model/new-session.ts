/** Code shared by the operations that create sessions: limits, session policies, tags and the response. */

import type { Call, SessionClaims } from '@lockholm/base/aws/call';
import type { Credentials, PolicyDescriptorType, Tag } from '@lockholm/base/aws/shapes/sts';
import type { ServiceError } from '@lockholm/base/errors';
import { type AccountId, assertDefined } from '@lockholm/base/ids';
import { checkingPolicy } from '@lockholm/platform/auth/directory/errors';
import { requireAttachablePolicy } from '@lockholm/platform/auth/directory/policy-reference';
import { credentialOriginOf } from '@lockholm/platform/auth/people';
import { encodeSession, MAX_TOKEN, newSession, padSession } from '@lockholm/platform/auth/session';
import { originClaim } from '@lockholm/platform/auth/session-origin';
import { checkNewPolicy, parsePolicy } from '@lockholm/policy/document';
import { requireValidSids, requireValidTags } from '../../index.ts';
import type { Sts } from '../dependencies.ts';
import { invalid, invalidParameter, packedPolicyTooLarge } from '../errors.ts';
import { personClaims } from './people.ts';

/** The most managed session policies (STS API reference, "AssumeRole"). */
const MAX_MANAGED = 10;
/**
 * The most characters in the inline policy and the ARNs of the managed policies together (IAM user guide,
 * "IAM and AWS STS quotas").
 */
const MAX_POLICIES = 2048;

interface SessionRequest {
  readonly Policy?: string | undefined;
  readonly PolicyArns?: readonly PolicyDescriptorType[] | undefined;
  readonly Tags?: readonly Tag[] | undefined;
}

const tooLong = (member: string, limit: number): ServiceError =>
  invalid(
    `1 validation error detected: Value at '${member}' failed to satisfy constraint: Member must have length less than or equal to ${limit}`,
  );

const percentage = (size: number, limit: number): number => Math.ceil((size / limit) * 100);

const tooLarge = (size: number, limit: number): ServiceError =>
  packedPolicyTooLarge(
    `Packed policy consumes ${percentage(size, limit)}% of allotted space, please use smaller policy.`,
  );

/**
 * Validates session policies and tags, and returns them as claims (fields of the session token). Throws
 * MalformedPolicyDocument, ValidationError, PackedPolicyTooLarge, InvalidParameterValue, NoSuchEntity or
 * InvalidInput.
 */
export async function sessionLimits(
  { Policy = '', PolicyArns = [], Tags = [] }: SessionRequest,
  account: AccountId,
  { directory }: Sts,
): Promise<Pick<SessionClaims, 'policies' | 'managed' | 'tags'>> {
  if (Policy.length > MAX_POLICIES) throw tooLong('policy', MAX_POLICIES);
  if (PolicyArns.length > MAX_MANAGED) throw tooLong('policyArns', MAX_MANAGED);
  const size = PolicyArns.reduce((sum, { arn = '' }) => sum + arn.length, Policy.length);
  if (size > MAX_POLICIES) throw tooLarge(size, MAX_POLICIES);
  if (Policy !== '') {
    checkingPolicy(() => checkNewPolicy(Policy));
    requireValidSids(checkingPolicy(() => parsePolicy(Policy, 'identity')));
  }
  const managed = await Promise.all(
    PolicyArns.map(({ arn = '' }) => requireAttachablePolicy(directory, account, arn)),
  );
  return {
    ...(Policy !== '' && { policies: [Policy] }),
    ...(managed.length > 0 && { managed: managed.map(({ reference }) => reference) }),
    ...(Tags.length > 0 && { tags: requireValidTags(Tags, invalidParameter) }),
  };
}

interface CreatedSession {
  readonly Credentials: Credentials;
  readonly PackedPolicySize: number;
  readonly SessionTokenUtilization: number;
  readonly SessionTokenSize: number;
}

/**
 * Issues credentials that are valid from the time of the call, with the session token padded to `minimumSize`
 * characters. They expire early if the caller's SSO session ends first. Throws PackedPolicyTooLarge if the
 * claims do not fit into a token.
 */
export async function createSession(
  { rows, engine, sessionKeys }: Sts,
  claims: Omit<SessionClaims, 'accessKeyId' | 'key' | 'issued' | 'expires'>,
  { time, caller }: Pick<Call, 'time' | 'caller'>,
  durationSeconds: number,
  minimumSize = 0,
): Promise<CreatedSession> {
  const issued = Math.floor(time / 1000);
  const ofPerson = await personClaims(rows, { caller, time });
  const key = assertDefined(sessionKeys()[0], 'session key').id;
  const complete = padSession(
    {
      ...claims,
      ...credentialOriginOf(caller),
      ...originClaim(caller, claims),
      ...ofPerson,
      key,
      issued,
      expires: Math.min(issued + durationSeconds, ofPerson.signInEnds ?? Infinity),
    },
    minimumSize,
  );
  // The access key id is not known yet, so measure the token with a placeholder of the same length.
  const size = encodeSession({ accessKeyId: 'ASIA0000000000000000', ...complete }).length;
  if (size > MAX_TOKEN) throw tooLarge(size, MAX_TOKEN);
  const { claims: made, token, secret } = await newSession(engine, complete);
  const utilization = percentage(size, MAX_TOKEN);
  return {
    Credentials: {
      AccessKeyId: made.accessKeyId,
      SecretAccessKey: secret,
      SessionToken: token,
      Expiration: made.expires * 1000,
    },
    PackedPolicySize: utilization,
    SessionTokenUtilization: utilization,
    SessionTokenSize: size,
  };
}
