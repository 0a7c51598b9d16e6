/**
 * Parses and checks customer-provided keys (SSE-C), which clients send with each request (S3 user guide,
 * "Using server-side encryption with customer-provided keys").
 */

import { hash } from 'node:crypto';
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import type { CustomerKey, CustomerKeys, S3Call, SupportedHeaders } from '../dependencies.ts';
import type { ObjectBinding } from '../envelope/binding.ts';
import { openByCustomer, type Wrap } from '../envelope/key-wrapping.ts';
import type { ObjectKey } from '../envelope/object-key.ts';
import { accessDenied, invalidArgument, invalidEncryptionAlgorithm, invalidRequest } from '../errors.ts';
import { objectArn } from './names.ts';
import type { StoredBucket } from './rows.ts';

const SSE = 'x-amz-server-side-encryption';
const CUSTOMER = `${SSE}-customer-`;
const SOURCE = 'x-amz-copy-source-server-side-encryption-customer-';
const SECURE =
  'Requests specifying Server Side Encryption with Customer provided keys must be made over a secure connection.';

const supported = (prefix: string): SupportedHeaders => ({
  [`${prefix}algorithm`]: 'any',
  [`${prefix}key`]: 'any',
  [`${prefix}key-md5`]: 'any',
});
export const customerKeyHeaders = supported(CUSTOMER);
export const sourceCustomerKeyHeaders = supported(SOURCE);

/** Whether the request has any SSE-C header, not counting those for a copy source. */
export const hasCustomerKey = (head: HttpHead): boolean =>
  Object.keys(customerKeyHeaders).some((name) => head.get(name) !== undefined);

/**
 * Parses the SSE-C headers. Throws ServiceError if they are invalid, or if a key was sent and `isSecure` is
 * false. `writes` is true if the request stores data under the key.
 */
export function customerKeysOf(head: HttpHead, writes: boolean, isSecure: boolean): CustomerKeys {
  const customerKey = parseKey(head, customerKeyHeaders, writes);
  const sourceCustomerKey = parseKey(head, sourceCustomerKeyHeaders, false);
  if (customerKey === undefined && sourceCustomerKey === undefined) return {};
  if (!isSecure) throw refused(SECURE);
  return { ...(customerKey && { customerKey }), ...(sourceCustomerKey && { sourceCustomerKey }) };
}

/** Returns an InvalidArgument error. S3 reports the same argument name in all SSE-C errors. */
const refused = (message: string, value?: string): RestXmlError => invalidArgument(message, SSE, value);

const missing = (what: string): RestXmlError =>
  refused(`Requests specifying Server Side Encryption with Customer provided keys must provide ${what}.`);

/**
 * Parses one set of SSE-C headers. As on S3, a read needs no MD5, and treats a key of the wrong size like any
 * other wrong key.
 */
function parseKey(head: HttpHead, headers: SupportedHeaders, writes: boolean): CustomerKey | undefined {
  const [algorithm, key, given] = Object.keys(headers).map((name) => head.get(name));
  if (algorithm === undefined && key === undefined && given === undefined) return undefined;
  if (algorithm === undefined) throw missing('a valid encryption algorithm');
  if (algorithm !== 'AES256') throw invalidEncryptionAlgorithm(SSE, algorithm);
  if (key === undefined) throw missing('an appropriate secret key');
  if (given === undefined && writes) throw missing('the client calculated MD5 of the secret key');
  const bytes = Buffer.from(key, 'base64');
  const md5 = hash('md5', bytes, 'base64');
  if (given !== undefined && given !== md5)
    throw refused('The calculated MD5 hash of the key did not match the hash that was provided.');
  if (writes && bytes.length !== KEY_SIZE)
    throw refused('The secret key was invalid for the specified algorithm.');
  return { bytes, md5 };
}
const KEY_SIZE = 32;

/** Returns the response headers that echo the algorithm and the MD5 of the request's key, if it has one. */
export const customerKeyReply = ({ customerKey }: CustomerKeys): readonly string[] =>
  customerKey === undefined ? [] : [`${CUSTOMER}algorithm`, 'AES256', `${CUSTOMER}key-MD5`, customerKey.md5];

/** S3's errors for a missing, wrong or unexpected key. */
interface KeyRefusals {
  readonly missing: RestXmlError;
  readonly wrong: RestXmlError;
  readonly needless: RestXmlError;
}

const STORED = 'The object was stored using a form of Server Side Encryption.';
const INITIATE = 'The multipart upload initiate requested encryption.';
const NOT_ORIGINAL = 'The provided encryption parameters did not match the ones used originally.';
const NEEDLESS = 'The encryption parameters are not applicable to this object.';
const ofRequest = (missing: string, wrong: string, needless: string) => (): KeyRefusals => ({
  missing: invalidRequest(missing),
  wrong: invalidRequest(wrong),
  needless: invalidRequest(needless),
});
const RETRIEVE = `${STORED} The correct parameters must be provided to retrieve the object.`;
const PARTS = `${INITIATE} Subsequent part requests must include the appropriate encryption parameters.`;
const CHECKSUMS = `${STORED} Correct SSE-C request parameters are required for this request when specifying checksums for each part.`;
const LISTED = `${INITIATE} To retrieve Part Checksum data requests must include the appropriate encryption parameters.`;

/** The errors for each kind of request, since S3 words them differently. */
const refusalsOf = {
  read: (): KeyRefusals => ({
    ...ofRequest(RETRIEVE, '', NEEDLESS)(),
    wrong: accessDenied(
      'Requests specifying Server Side Encryption with Customer provided keys must provide the correct secret key.',
    ),
  }),
  copy: ofRequest(RETRIEVE, NOT_ORIGINAL, NEEDLESS),
  part: ofRequest(PARTS, NOT_ORIGINAL, PARTS),
  complete: ofRequest(CHECKSUMS, CHECKSUMS, PARTS),
  list: ofRequest(LISTED, NOT_ORIGINAL, PARTS),
};
type KeyUse = keyof typeof refusalsOf;

/** The caller who decrypts an object. `use` selects the wording of errors. */
export interface Opener extends Pick<S3Call, 'caller' | 'signature'> {
  readonly customerKey?: CustomerKey | undefined;
  readonly use?: KeyUse;
}

/**
 * Unwraps the key of an SSE-C object, which the caller erases. Throws if the request's key is missing or
 * wrong.
 */
export function openCustomerKey(
  wrap: Pick<Wrap, 'objectKey'>,
  binding: ObjectBinding,
  { customerKey, use = 'read' }: Opener,
): ObjectKey {
  if (customerKey === undefined) throw refusalsOf[use]().missing;
  const key =
    customerKey.bytes.length === KEY_SIZE ? openByCustomer(wrap, binding, customerKey.bytes) : undefined;
  if (key === undefined) throw refusalsOf[use]().wrong;
  return key;
}

/**
 * Throws InvalidRequest if the request has a customer-provided key. It is called for objects that do not use
 * SSE-C.
 */
export function refuseCustomerKey({ customerKey, use = 'read' }: Opener): void {
  if (customerKey !== undefined) throw refusalsOf[use]().needless;
}

/**
 * Throws AccessDenied unless the bucket has unblocked SSE-C (S3 user guide, "Blocking or unblocking SSE-C").
 */
export function checkCustomerKeysAllowed(
  { id, value }: StoredBucket,
  key: string,
  { caller, operation }: Pick<S3Call, 'caller' | 'operation'>,
): void {
  if (value.encryption.allowsCustomerKeys) return;
  const action = operation === 'CopyObject' ? operation : 'PutObject';
  throw accessDenied(
    `User: ${caller.arn} is not authorized to perform: s3:${action} on resource: "${objectArn(id, key)}" because this bucket has blocked upload requests that specify Server Side Encryption with Customer provided keys (SSE-C). Please specify a different server-side encryption type.`,
  );
}
