/**
 * Access control lists (ACLs). Every bucket and object has the same ACL, which gives the bucket's owner full
 * control. Any other ACL is refused, even if ownership controls enable ACLs (S3 user guide, "Controlling
 * ownership of objects and disabling ACLs for your bucket").
 */

import type { AccountId } from '@lockholm/base/ids';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import type { XmlElement } from '@lockholm/platform/api/rest-xml/xml';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { SupportedHeaders } from '../../dependencies.ts';
import { accessDenied, notImplemented } from '../../errors.ts';
import { type BucketRow, type Ownership, ownerships } from '../rows.ts';
import { ACL, aclInHeaders, type RequestedAcl } from './acl-request.ts';
import { isBlocked } from './public-access.ts';

export const OWNERSHIP = 'x-amz-object-ownership';
export const DEFAULT_OWNERSHIP: Ownership = 'BucketOwnerEnforced';

export const isOwnership = (text: string | undefined): text is Ownership =>
  ownerships.some((each) => each === text);

/**
 * Returns the bucket's object ownership setting. AWS treats a bucket whose ownership controls were deleted as
 * `ObjectWriter`, its original behaviour.
 */
export const ownershipOf = ({ ownership }: BucketRow): Ownership =>
  ownership === null ? 'ObjectWriter' : (ownership ?? DEFAULT_OWNERSHIP);

const BUCKET_OWNER = 'bucket-owner-full-control';
const privateLists = ['private', 'bucket-owner-read'];
const publicLists = ['public-read', 'public-read-write', 'authenticated-read'];
const publicGroups = [
  'http://acs.amazonaws.com/groups/global/AllUsers',
  'http://acs.amazonaws.com/groups/global/AuthenticatedUsers',
];

/**
 * Whether the ACL grants access only to the bucket's owner. `private` grants it to the `writer` of the
 * object.
 */
function isOwnerOnly({ canned, grants }: RequestedAcl, owner: AccountId, writer: AccountId): boolean {
  if (canned !== undefined)
    return canned === BUCKET_OWNER || (privateLists.includes(canned) && writer === owner);
  const [grant] = grants;
  return grants.length === 1 && grant?.permission === 'FULL_CONTROL' && grant.grantee === owner;
}

const isPublic = ({ canned, grants }: RequestedAcl): boolean =>
  publicLists.some((each) => each === canned) || grants.some(({ grantee }) => publicGroups.includes(grantee));

/**
 * Checks the ACL headers of a write. Throws if they grant access to anyone but the bucket's owner, or if the
 * object would belong to another account. `public-read` is accepted if the bucket policy already makes the
 * object public.
 */
export async function checkAcl(
  { createsBucket, headers = {} }: { readonly createsBucket?: true; readonly headers?: SupportedHeaders },
  head: HttpHead,
  bucket: BucketRow | undefined,
  caller: AccountId,
  rows: Rows,
  isPublicObject: () => Promise<boolean>,
): Promise<void> {
  // `headers` lists what the operation supports. Skip operations that do not list values for `x-amz-acl`,
  // such as PutBucketAcl, which checks the ACL itself.
  if (headers[ACL] === undefined || headers[ACL] === 'any') return;
  const sent = aclInHeaders(head);
  const asked = sent?.canned === 'public-read' && (await isPublicObject()) ? undefined : sent;
  if (createsBucket || bucket === undefined) {
    checkNewBucket(asked, head.get(OWNERSHIP), caller);
    return;
  }
  const { account } = bucket;
  const ownership = ownershipOf(bucket);
  if (ownership === 'BucketOwnerEnforced') {
    if (asked !== undefined && !isOwnerOnly(asked, account, caller)) throw aclNotSupported(asked);
    return;
  }
  const givesAway = ownership === 'BucketOwnerPreferred' && asked?.canned === BUCKET_OWNER;
  if (caller !== account && !givesAway)
    throw notImplemented(
      'objects that belong to another account than their bucket. Set the object ownership of the bucket to BucketOwnerEnforced.',
    );
  if (asked !== undefined) await checkEnabledAcl(asked, bucket, rows);
}

function checkNewBucket(
  asked: RequestedAcl | undefined,
  ownership: string | undefined,
  caller: AccountId,
): void {
  if (asked === undefined || isOwnerOnly(asked, caller, caller)) return;
  if ((ownership ?? DEFAULT_OWNERSHIP) === 'BucketOwnerEnforced')
    throw newBucketError(
      'InvalidBucketAclWithObjectOwnership',
      "Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting",
    );
  if (isPublic(asked))
    throw newBucketError(
      'InvalidBucketAclWithBlockPublicAccessError',
      'Bucket cannot have public ACLs set with BlockPublicAccess enabled',
    );
  throw othersAccess(asked);
}

/** Throws unless the bucket has ACLs enabled and the new ACL grants access only to its owner. */
export async function checkPutAcl(asked: RequestedAcl, bucket: BucketRow, rows: Rows): Promise<void> {
  if (ownershipOf(bucket) === 'BucketOwnerEnforced') throw aclNotSupported(asked);
  await checkEnabledAcl(asked, bucket, rows);
}

async function checkEnabledAcl(asked: RequestedAcl, bucket: BucketRow, rows: Rows): Promise<void> {
  if (isOwnerOnly(asked, bucket.account, bucket.account)) return;
  if (isPublic(asked) && (await isBlocked('BlockPublicAcls', bucket, rows)))
    throw accessDenied(`Access Denied${adviceFor(asked)}`);
  throw othersAccess(asked);
}

const adviceFor = ({ canned }: RequestedAcl): string =>
  canned === 'public-read'
    ? '. public-read is accepted for an object that is already public: turn off Block Public Access for the bucket, ' +
      'and put a bucket policy that allows s3:GetObject on the object to the principal *.'
    : '';
const aclNotSupported = (asked: RequestedAcl): RestXmlError =>
  new RestXmlError(400, 'AccessControlListNotSupported', `The bucket does not allow ACLs${adviceFor(asked)}`);
const newBucketError = (code: string, message: string): RestXmlError => new RestXmlError(400, code, message);
const othersAccess = (asked: RequestedAcl): RestXmlError =>
  notImplemented(
    `access control lists that give others access${adviceFor(asked) || '. Use a bucket policy instead.'}`,
  );

/** Returns the ACL of every bucket and object: full control for the bucket's owner. */
export const ownersAcl = ({ account }: BucketRow): XmlElement => ({
  Owner: { ID: account },
  AccessControlList: {
    Grant: {
      Grantee: {
        '@xmlns:xsi': 'http://www.w3.org/2001/XMLSchema-instance',
        '@xsi:type': 'CanonicalUser',
        ID: account,
      },
      Permission: 'FULL_CONTROL',
    },
  },
});
