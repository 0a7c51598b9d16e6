/**
 * Supplies the values of S3's condition keys for policy evaluation (service authorization reference,
 * "Condition keys for Amazon S3").
 */

import type { ConditionValues } from '@lockholm/base/aws/call';
import { DAY_MS } from '@lockholm/base/clock';
import { tagCondition, tagKeys, tagValues } from '@lockholm/platform/auth/tag-conditions';
import type { ObjectFacts } from '../dependencies.ts';
import { KEY_ID } from '../model/encryption.ts';
import { keyValues, type RequestedKey } from '../model/requested-key.ts';
import type { ObjectLock } from '../model/rows.ts';
import type { Tags } from '../model/tags.ts';
import { COPY_SOURCE, copySource } from '../operations/shared/copy-source.ts';
import type { S3Request } from '../operations/shared/request.ts';

export type ConditionsOf = (key: string) => ConditionValues | Promise<ConditionValues>;

const HEADER = /^s3:(x-amz-.+|if-match|if-none-match)$/;
const ENCRYPTION = 'x-amz-server-side-encryption';
const CUSTOMER = `${ENCRYPTION}-customer-`;
/**
 * Headers with secrets are hidden, because the author of a policy could guess them one character at a time.
 */
const SECRET_HEADER = /-encryption-customer-key|^x-amz-(?:security-token|lockholm-retrieval)$/;
/** The values of these headers are accepted in any case, so policies see them in upper case. */
const ANY_CASE_HEADER = /^x-amz-(?:storage-class|(?:metadata|tagging|object-annotation)-directive)$/;
const parameters: ReadonlyMap<string, string> = new Map([
  ['s3:prefix', 'prefix'],
  ['s3:delimiter', 'delimiter'],
  ['s3:max-keys', 'max-keys'],
  ['s3:annotation-prefix', 'annotation-prefix'],
  ['s3:max-annotation-results', 'max-annotation-results'],
]);
const CREATES = 's3:objectcreationoperation';
const REQUEST_TAG = 's3:requestobjecttag/';
const REQUEST_TAG_KEYS = 's3:requestobjecttagkeys';
const EXISTING_TAG = 's3:existingobjecttag/';
/** The actions that support `s3:ExistingObjectTag`. */
const SEES_TAGS =
  /^s3:(?:Get|ListObject|PutObject(?:Version)?(?:Acl|Tagging)|DeleteObject(?:Version)?Tagging|UpdateObjectEncryption|Rekey)/;

/** The values for condition keys that come from the operation's decoded input. */
interface Requested {
  readonly tags: Tags | undefined;
  readonly bucketTags: Tags | undefined;
  readonly removedBucketTags: readonly string[] | undefined;
  readonly location: ConditionValues;
  readonly kmsKey: RequestedKey | undefined;
  readonly encryption: Readonly<Record<string, string>> | undefined;
}

type RequestHead = Pick<S3Request, 'head' | 'query'>;
type UploadHeader = (header: string) => Promise<string | undefined>;

/**
 * Returns a function that looks up the request's condition keys by lowercase name. The keys that describe the
 * signature are in platform/auth/request-context.ts.
 *
 * @param uploadHeader Returns an encryption header of the request's multipart upload, which parts do not
 *   repeat.
 * @param requested Returns values from the decoded input.
 */
export const conditionsOf =
  (request: RequestHead, uploadHeader: UploadHeader, requested: () => Requested): ConditionsOf =>
  (key) => {
    const { query } = request;
    const parameter = parameters.get(key);
    if (parameter !== undefined) return listOf(query.get(parameter));
    const header = HEADER.exec(key)?.[1];
    if (header !== undefined) return headerValues(header, request, uploadHeader, requested);
    if (key === CREATES) return [String(!query.has('uploads') && !query.has('partNumber'))];
    return inputValues(key, requested());
  };

/** Returns the values of the condition key that is named after a request header. */
function headerValues(
  header: string,
  { head, query }: RequestHead,
  uploadHeader: UploadHeader,
  requested: () => Requested,
): ReturnType<ConditionsOf> {
  if (SECRET_HEADER.test(header)) return undefined;
  if (header === COPY_SOURCE && head.get(header) !== undefined) {
    // Normalise the source, so that a different spelling cannot evade a policy.
    const source = copySource(head);
    return [`${source.bucket}/${source.key}`];
  }
  const isEncryption = header.startsWith(ENCRYPTION);
  if (isEncryption && !header.startsWith(CUSTOMER) && query.has('uploadId'))
    return uploadHeader(header).then((value) => encryptionValues(header, value));
  if (header === KEY_ID) {
    const { kmsKey, encryption } = requested();
    return kmsKey?.conditionValues() ?? encryptionValues(header, encryption?.[header]);
  }
  if (isEncryption) return listOf(requested().encryption?.[header] ?? head.get(header));
  const value = head.get(header);
  return listOf(ANY_CASE_HEADER.test(header) ? value?.toUpperCase() : value);
}

/** Returns the values of a condition key that comes from the decoded input. */
function inputValues(
  key: string,
  { tags, location, bucketTags, removedBucketTags }: Requested,
): ConditionValues {
  if (isRequestTagKey(key)) return requestTagValues(key, tags);
  if (key === 's3:locationconstraint') return location;
  // Pass no resource tags. On AWS, policies see a bucket's tags only after PutBucketAbac, which is not
  // supported here.
  return tagCondition(key, { resource: undefined, added: bucketTags, removed: removedBucketTags });
}

/** Whether the condition key tests the tags that the request gives to an object. */
const isRequestTagKey = (key: string): boolean => key === REQUEST_TAG_KEYS || key.startsWith(REQUEST_TAG);

const requestTagValues = (key: string, tags: Tags | undefined): ConditionValues =>
  key === REQUEST_TAG_KEYS ? tagKeys(tags) : tagValues(tags, key.slice(REQUEST_TAG.length));

/**
 * Adds the condition keys of the requested lock. `time` is the request time in milliseconds since the epoch.
 */
export const withLock =
  (conditions: ConditionsOf, { retention, hold }: ObjectLock = {}, time: number): ConditionsOf =>
  (key) => {
    switch (key) {
      case 's3:object-lock-mode':
        return listOf(retention?.mode);
      case 's3:object-lock-retain-until-date':
        return listOf(retention && new Date(retention.until).toISOString());
      case 's3:object-lock-remaining-retention-days':
        return listOf(retention && String(Math.ceil((retention.until - time) / DAY_MS)));
      case 's3:object-lock-legal-hold':
        return listOf(hold === undefined ? undefined : hold ? 'ON' : 'OFF');
      default:
        return conditions(key);
    }
  };

/**
 * Adds the condition keys of one object, such as its version and tags. Tags are read only if a policy tests
 * them.
 */
export const withObject =
  (
    conditions: ConditionsOf,
    action: string,
    { version, ifMatch, newTags, tags: known, encryption }: ObjectFacts,
    existing: () => Promise<Tags | undefined>,
  ): ConditionsOf =>
  (key) => {
    if (key === 's3:versionid') return listOf(version);
    if (key === 's3:if-match' && ifMatch !== undefined) return [ifMatch];
    if (newTags && isRequestTagKey(key)) return requestTagValues(key, newTags);
    if (encryption && key.startsWith(`s3:${ENCRYPTION}`)) {
      const header = key.slice('s3:'.length);
      return encryptionValues(header, encryption[header]);
    }
    if (key === CREATES && action !== 's3:PutObject') return undefined;
    if (key.startsWith(EXISTING_TAG) && SEES_TAGS.test(action))
      return existingTagValues(key, known, existing);
    return conditions(key);
  };

/** Returns the values of `s3:ExistingObjectTag/<name>`. Reads the object's tags unless they are `known`. */
function existingTagValues(
  key: string,
  known: Tags | undefined,
  readTags: () => Promise<Tags | undefined>,
): ReturnType<ConditionsOf> {
  const name = key.slice(EXISTING_TAG.length);
  return known ? tagValues(known, name) : readTags().then((tags) => tagValues(tags, name));
}

/** Returns the condition values of an encryption header. For the key id header, `value` is the key's ARN. */
const encryptionValues = (header: string, value: string | undefined): ConditionValues =>
  header === KEY_ID && value !== undefined ? keyValues(value) : listOf(value);

const listOf = (value: string | undefined): ConditionValues => (value === undefined ? undefined : [value]);
