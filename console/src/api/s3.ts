/** The console's client for S3's REST API. */
import { sha256 } from './codecs.ts';
import { ApiError } from './error.ts';
import { type CallOptions, readText, send } from './transport.ts';
import { childText, parseXml, writeXml, type XmlValue } from './xml.ts';

export { children, childText } from './xml.ts';

export interface S3Request {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE';
  readonly bucket?: string;
  readonly key?: string;
  /** A subresource has an empty value: `{ encryption: '' }`. */
  readonly query?: Readonly<Record<string, string | undefined>>;
  readonly headers?: Readonly<Record<string, string>>;
  /** A text such as a policy, bytes, or the root element and content of an XML document. */
  readonly body?: string | ArrayBuffer | readonly [root: string, content: XmlValue];
}

/** A request was not sent, because a browser would change the key in its URL. */
export class UnaddressableKeyError extends Error {}

export interface S3Response {
  readonly headers: Headers;
  readonly text: string;
  /** The root element, if the body is XML. */
  readonly xml: Element | undefined;
}

/**
 * Sends a request and reads the response. Rejects with ApiError. A request for a bucket must be signed for
 * the bucket's Region.
 */
export async function s3(request: S3Request, options?: CallOptions): Promise<S3Response> {
  const response = await sendToS3(request, options);
  const text = await readText(response, options?.signal);
  const xml = text.startsWith('<') ? parseXml(text) : undefined;
  // A long operation can fail after its status 200 was sent.
  if (xml?.localName === 'Error')
    throw new ApiError(childText(xml, 'Code') ?? '', childText(xml, 'Message') ?? '', response.status);
  return { headers: response.headers, text, xml };
}

/** Like `s3`, but leaves the response unread. The content of an object MUST NOT be parsed. */
export async function sendToS3(request: S3Request, options?: CallOptions): Promise<Response> {
  const { method, headers = {}, body } = request;
  const content = typeof body !== 'object' || body instanceof ArrayBuffer ? body : writeXml(...body);
  // Every body gets a checksum, except in the POST that completes a multipart upload. There, S3 would take
  // the header for the checksum of the whole object.
  const isCompletion = method === 'POST' && request.query?.uploadId !== undefined;
  const checksum = !isCompletion &&
    content !== undefined && { 'x-amz-checksum-sha256': await sha256(content) };
  return send(
    { service: 's3', method, path: pathOf(request), headers: { ...checksum, ...headers }, body: content },
    options,
  );
}

function pathOf({ bucket = '', key, query = {} }: S3Request): string {
  const segments = [bucket, ...(key?.split('/') ?? [])];
  // Refuse `.` and `..`. Browsers resolve these segments, even if they are escaped, so the request would
  // reach another object.
  if (segments.some((segment) => segment === '.' || segment === '..'))
    throw new UnaddressableKeyError(
      'A browser cannot address a key that has "." or ".." between slashes. Use the aws command.',
    );
  const parameters = Object.entries(query).flatMap(([name, value]) =>
    value === undefined ? [] : [`${name}=${encodeURIComponent(value)}`],
  );
  return `/${segments.map(encodeURIComponent).join('/')}${parameters.length > 0 ? `?${parameters.join('&')}` : ''}`;
}
