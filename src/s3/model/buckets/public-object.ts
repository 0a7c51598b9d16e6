/**
 * Tests whether a bucket policy already makes an object public. If it does, a `public-read` ACL adds no
 * access, and can be accepted (acl.ts).
 */

import type { Call } from '@lockholm/base/aws/call';
import { ServiceError } from '@lockholm/base/errors';
import { anonymous } from '@lockholm/platform/auth/anonymous';
import { tagValues } from '@lockholm/platform/auth/tag-conditions';
import type { S3 } from '../../dependencies.ts';
import { objectArn } from '../names.ts';
import type { StoredBucket } from '../rows.ts';
import type { Tags } from '../tags.ts';
import { isBlocked, policyReach } from './public-access.ts';

const EXISTING_TAG = 's3:existingobjecttag/';
/** A simulated anonymous client. Its address is reserved for documentation (RFC 5737). */
const anonymousReader = {
  caller: anonymous,
  sourceIp: '192.0.2.1',
  userAgent: '',
  referer: undefined,
  signature: undefined,
  tlsVersion: '1.3',
};

/**
 * Whether the bucket policy lets anonymous clients read an object with this key and these tags. This is only
 * a simulation, and grants no access.
 */
export async function isPublicObject(
  { id, value }: StoredBucket,
  key: string,
  tags: Tags | undefined,
  call: Call<never>,
  { authorizer, rows }: S3,
): Promise<boolean> {
  const { policy, account } = value;
  if (policy === undefined || !policyReach(value).isPublic) return false;
  if (await isBlocked('RestrictPublicBuckets', value, rows)) return false;
  // Copy the audit record, so that the simulated decision is not logged as part of the real call.
  const read = { ...call, ...anonymousReader, account, record: { ...call.record, allowedBy: [] } };
  const conditions = (name: string) =>
    name.startsWith(EXISTING_TAG) ? tagValues(tags, name.slice(EXISTING_TAG.length)) : undefined;
  try {
    await authorizer.authorize(read, {
      action: 's3:GetObject',
      resource: objectArn(id, key),
      account,
      policy,
      conditions,
    });
    return true;
  } catch (error) {
    if (error instanceof ServiceError && error.code === 'AccessDeniedException') return false;
    throw error;
  }
}
