/**
 * Finds the operation for a request, and refuses headers and parameters that the operation does not support.
 */
import type { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import type { SupportedHeaders } from '../dependencies.ts';
import {
  invalidArgument,
  invalidRequest,
  methodNotAllowed,
  notImplemented,
  uploadMethodNotAllowed,
} from '../errors.ts';
import { isAclHeader } from '../model/buckets/acl-request.ts';
import type { S3Operation } from '../operation.ts';
import { isKeptHeader } from '../operations/shared/headers.ts';
import {
  PRESIGNED,
  QUERY_CONDITIONS,
  type RequestTarget,
  type S3Request,
} from '../operations/shared/request.ts';
import { isIgnored, isSupported, readParameters } from './ignored-headers.ts';
import { unsupportedOperation } from './unsupported-operations.ts';

/** Headers that every operation supports. Signatures and bodies are checked elsewhere. */
const commonHeaders: SupportedHeaders = {
  'x-amz-date': 'any',
  'x-amz-content-sha256': 'any',
  'x-amz-security-token': 'any',
  'x-amz-expected-bucket-owner': 'any',
};
/**
 * The conditional headers that a write must never ignore. Object reads always evaluate them, and they do not
 * apply to listings.
 */
const CONDITIONS = ['if-match', 'if-none-match', 'if-unmodified-since'];
/** Client-defined parameters, which S3 ignores. The AWS SDKs send the operation's name as `x-id`. */
const OWN = /^x-(?!amz-)/i;
/**
 * A presigned URL always signs UNSIGNED-PAYLOAD instead of the body's hash. A hash in its query is refused,
 * because it would not be checked.
 */
const QUERY_HASH = 'x-amz-content-sha256';
const UNSIGNED = 'UNSIGNED-PAYLOAD';

/**
 * Selects the operation by method, target and query. `copies` is true if the request has `x-amz-copy-source`.
 * Throws ServiceError if there is no such operation or a parameter is unsupported.
 */
export function findOperation(
  table: readonly S3Operation[],
  method: string,
  { on: given, bucket, encodedKey, query }: RequestTarget,
  copies = false,
): S3Operation {
  const on = given ?? (bucket === '' ? 'service' : encodedKey === '' ? 'bucket' : 'object');
  const copying = copies && on === 'object' && method === 'PUT';
  if (on === 'object' && method === 'PUT') checkPart(query);
  const candidates = table.filter(
    (declaration) =>
      declaration.on === on && declaration.method === method && (declaration.copies ?? false) === copying,
  );
  const marked = candidates.find(
    ({ marker, requires }) =>
      marker !== undefined &&
      (requires === undefined || query.has(requires)) &&
      query.has(marker[0]) &&
      (marker[1] ?? query.get(marker[0])) === query.get(marker[0]),
  );
  const found = marked ?? candidates.find(({ marker }) => marker === undefined);
  if (found === undefined && on === 'account')
    throw notImplemented(`${method} ${[...query.keys()].join()} of S3 Control`);
  if (found === undefined)
    throw notAllowed(method, unsupportedOperation(method, query) ?? `this ${method} request`);
  for (const [name, value] of query) {
    if (name.toLowerCase() === QUERY_HASH && value !== UNSIGNED)
      throw notImplemented(`the parameter ${name} with a hash`);
    if (!isKnown(found, name))
      throw notImplemented(unsupportedOperation(method, query) ?? `the parameter ${name} of ${found.name}`);
  }
  return found;
}

/** Throws if only one of `partNumber` and `uploadId` is present. */
function checkPart(query: RequestTarget['query']): void {
  const number = query.get('partNumber');
  const upload = query.get('uploadId');
  if (number !== undefined && (upload ?? '') === '')
    throw invalidArgument(
      'This operation does not accept partNumber without uploadId',
      'partNumber',
      'partNumber',
    );
  if (number === undefined && upload !== undefined) throw uploadMethodNotAllowed();
}

/**
 * Whether the operation accepts a query parameter. Conditions and `x-amz-...` parameters are accepted here,
 * because `checkSupported` later checks them as headers.
 */
function isKnown({ method, marker, query, body }: S3Operation, name: string): boolean {
  // A form upload cannot have conditions in its query, because its signature does not cover the query.
  if (QUERY_CONDITIONS.includes(name)) return body !== 'form';
  if (name === marker?.[0] || query?.includes(name) || OWN.test(name)) return true;
  if (PRESIGNED.test(name) || name.startsWith('x-amz-')) return true;
  // Version 2 of the AWS SDK for JavaScript repeats standard headers in presigned URLs. Only the headers
  // count.
  if (isKeptHeader(name.toLowerCase()) || name === 'Content-MD5') return true;
  return (method === 'GET' || method === 'HEAD') && !readParameters.has(name);
}

/**
 * The error for Signature Version 2 in a header, which is never accepted. URLs and forms get it too if the
 * server is configured to refuse that version.
 */
export const oldSignature = (): RestXmlError =>
  invalidRequest(
    'The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256.',
  );

const notAllowed = (method: string, what: string): RestXmlError =>
  ['GET', 'HEAD', 'PUT', 'POST', 'DELETE'].includes(method) ? notImplemented(what) : methodNotAllowed();

/**
 * Throws for an unsupported `x-amz-...` header or write condition, unless it is known to be harmless.
 * Ignoring such a header could change the meaning of the request.
 */
export function checkSupported(declaration: S3Operation, { head }: Pick<S3Request, 'head'>): void {
  const supported = headersOf.getOrInsertComputed(declaration, () => ({
    ...commonHeaders,
    ...declaration.headers,
  }));
  for (const [i, name] of head.names.entries()) {
    if (!name.startsWith('x-amz-') && (declaration.readOnly || !CONDITIONS.includes(name))) continue;
    const value = head.values[i] ?? '';
    if (isSupported(supported, name, value) || isIgnored(declaration, name, value)) continue;
    if (declaration.method === 'PUT' && declaration.marker?.[0] === 'uploadId') refuseForPart(name, value);
    // ACL headers are checked after authorization, in model/buckets/acl.ts.
    if (ACL in supported && isAclHeader(name)) continue;
    if (!(ENCRYPTION in supported)) refuseEncryption(name, value);
    throw notImplemented(
      `the header ${name in supported ? `${name}: ${value}` : name} of ${declaration.name}`,
    );
  }
}

const headersOf = new WeakMap<S3Operation, NonNullable<S3Operation['headers']>>();

const ACL = 'x-amz-acl';
/** These headers describe the whole object, so they belong in CreateMultipartUpload and not on a part. */
const objectHeaders: readonly string[] = [
  ACL,
  'x-amz-storage-class',
  'x-amz-tagging',
  'x-amz-metadata-directive',
  'x-amz-tagging-directive',
];

function refuseForPart(name: string, value: string): void {
  if (name.startsWith('x-amz-meta-'))
    throw invalidArgument('Metadata cannot be specified in this context.', name, value);
  if (objectHeaders.includes(name))
    throw invalidArgument('The specified header is not valid in this context', name, value);
}

const ENCRYPTION = 'x-amz-server-side-encryption';

/** Refuses encryption headers in a request that encrypts nothing. */
function refuseEncryption(name: string, value: string): void {
  if (!name.startsWith(ENCRYPTION)) return;
  if (name.startsWith(`${ENCRYPTION}-customer-`))
    throw invalidRequest('The encryption parameters are not applicable to this object.');
  throw invalidArgument(`${name} header is not supported for this operation.`, name, value);
}
