/**
 * Decides whether an HTTP response comes from an AWS-compatible service, or from something in front of it.
 *
 * A gateway, a load balancer or a proxy answers by itself while the service restarts: with 404, or with 200
 * and a maintenance page. A client that believes the status would report a write that never happened, or take
 * intact data for deleted. So a response counts only if it has something that the service adds: its document,
 * or one of its headers. Clients treat any other response as a temporary failure.
 *
 * This protects against faults. It does not protect against a gateway that imitates the service on purpose.
 */

/** Response headers, with names in lower case. */
type Headers = Readonly<Record<string, string | readonly string[] | undefined>>;

export interface BufferedResponse {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Buffer;
}

/** The error code that stands for a response without evidence. */
export const UNEXPECTED_REPLY = 'UnexpectedReply';

/** Describes a response without evidence. */
export const describeUnexpected = (status: number): string =>
  `the reply with status ${status} did not come from the service, but perhaps from a gateway in front of it`;

/** Whether a status reports a temporary failure, and so needs no evidence. */
export const isTransientStatus = (status: number): boolean => [408, 429, 500, 502, 503, 504].includes(status);

/**
 * The kind of API that a request has called. `rpc` stands for AWS's JSON and Query protocols, which KMS, IAM
 * and STS use. `rest` stands for the REST APIs other than S3.
 */
export type ApiKind = 's3' | 'rpc' | 'rest';

/**
 * The headers that only an S3 service sets. The prefix is no evidence, because CloudFront adds `x-amz-cf-id`
 * to its own replies, and API Gateway adds `x-amz-apigw-id` and `x-amzn-RequestId`.
 */
const S3_HEADERS = [
  'x-amz-request-id',
  'x-amz-id-2',
  'x-amz-version-id',
  'x-amz-delete-marker',
  'x-amz-bucket-region',
  'x-amz-server-side-encryption',
];

/** Whether a response has a header of an S3 service. moto sends the request ID of AWS's other services. */
export const hasS3Header = (headers: Headers): boolean =>
  S3_HEADERS.some((name) => headers[name] !== undefined) ||
  (headers['x-amzn-requestid'] !== undefined && headers['x-amz-apigw-id'] === undefined);

/** Whether a response has a header that shows that a service of this kind has answered. */
function hasServiceHeader(api: ApiKind, headers: Headers): boolean {
  if (api === 's3') return hasS3Header(headers);
  if (headers['x-amzn-requestid'] === undefined) return false;
  // AWS itself serves some REST APIs through API Gateway, so only the others can tell that gateway's reply.
  if (api === 'rest' || headers['x-amz-apigw-id'] === undefined) return true;
  return String(headers['content-type']).startsWith('application/x-amz-json-');
}

/** Matches the form of S3's ETags. Web servers also send ETags with their pages, but in other forms. */
const S3_ETAG = /^"?[0-9a-f]{32}(?:-\d{1,5})?"?$/i;

/** Whether the headers of a successful response about an object come from an S3 service. */
export const describesObject = (headers: Headers): boolean =>
  hasS3Header(headers) || S3_ETAG.test(String(headers.etag));

/** The number of bytes at the start of a body that are searched for evidence. */
const START_BYTES = 64 * 1024;
const XML_ROOT = /^(?:<\?xml[^>]{0,100}>\s*)?<(?:\w{1,20}:)?(\w{1,100})/;
/** Matches the names of AWS's root elements. They identify a store that sends no request ID. */
const RESULT_ROOT = /\w(?:Result|Response|Configuration|Controls|Constraint|Policy|LoggingStatus)$/;
const OBJECT_ROOTS = ['Tagging', 'Retention', 'LegalHold'];
/** Matches a name in the style of AWS's elements, and none of HTML's. */
const MIXED_CASE = /^(?!Html$)[A-Z]+[a-z]/;

/**
 * Whether a document has the form of an error of S3, of IAM and STS, or of EC2. A tenant's text cannot match
 * a search for a tag, because XML escapes `<` in text.
 */
const isErrorDocument = (root: string, text: string): boolean =>
  root === 'Error' || root === 'ErrorResponse' || (root === 'Response' && text.includes('<Error>'));

/** Returns the names of the top-level members of a JSON object, or undefined if the JSON is invalid. */
function membersOf(body: Buffer): readonly string[] | undefined {
  try {
    return Object.keys(JSON.parse(body.toString()));
  } catch {
    return undefined;
  }
}

/**
 * Whether a response is the service's result (below status 300) or its error (from 300 on). An error document
 * with status 200 is neither. The body MUST NOT be the content of an object: see `describesObject`.
 */
export function isFromService(api: ApiKind, { status, headers, body }: BufferedResponse): boolean {
  const isError = status >= 300;
  const hasHeader = hasServiceHeader(api, headers);
  const text = body.toString('utf8', 0, START_BYTES).trimStart();
  const [, root] = XML_ROOT.exec(text) ?? [];
  if (root !== undefined) {
    if (isErrorDocument(root, text)) return isError && text.includes('<Code>');
    if (isError || !MIXED_CASE.test(root)) return false;
    return hasHeader || RESULT_ROOT.test(root) || OBJECT_ROOTS.includes(root);
  }
  if (text.startsWith('{')) {
    const members = membersOf(body);
    if (members === undefined) return false;
    // A JSON error names its type, and a bucket policy has statements.
    if (members.includes('__type')) return isError;
    return hasHeader || (api === 's3' && !isError && members.includes('Statement'));
  }
  // The header `smithy-protocol` marks a body in CBOR.
  return (body.length === 0 && hasHeader) || headers['smithy-protocol'] !== undefined;
}
