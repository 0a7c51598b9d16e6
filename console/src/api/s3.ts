/** S3's REST API, for bucket settings and listings. The console's listener refuses to carry the content of objects. */
import { toBase64 } from './codecs.ts';
import { type CallOptions, send } from './transport.ts';
import { parseXml, writeXml, type XmlValue } from './xml.ts';

export { children, childText } from './xml.ts';

export interface S3Request {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE';
  readonly bucket?: string;
  readonly key?: string;
  /** A subresource has an empty value: `{ encryption: '' }`. */
  readonly query?: Readonly<Record<string, string | undefined>>;
  readonly headers?: Readonly<Record<string, string>>;
  /** A text such as a policy, or the root element and content of an XML document. */
  readonly body?: string | readonly [root: string, content: XmlValue];
}

export interface S3Response {
  readonly headers: Headers;
  readonly text: string;
  /** The root element, if the body is XML. */
  readonly xml: Element | undefined;
}

/** Rejects with ApiError. A request for a bucket must be signed for the bucket's Region. */
export async function s3(request: S3Request, options?: CallOptions): Promise<S3Response> {
  const { method, headers = {}, body } = request;
  const content = typeof body === 'object' ? writeXml(...body) : body;
  const checksum = content !== undefined && { 'x-amz-checksum-sha256': await sha256(content) };
  const response = await send(
    { service: 's3', method, path: pathOf(request), headers: { ...checksum, ...headers }, body: content },
    options,
  );
  const text = await response.text();
  return { headers: response.headers, text, xml: text.startsWith('<') ? parseXml(text) : undefined };
}

const sha256 = async (text: string): Promise<string> =>
  toBase64(new Uint8Array(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(text))));

function pathOf({ bucket = '', key, query = {} }: S3Request): string {
  const segments = [bucket, ...(key?.split('/') ?? [])];
  // Browsers resolve these segments, even if they are escaped, so the request would reach another object.
  if (segments.some((segment) => segment === '.' || segment === '..'))
    throw new Error(
      'A browser cannot address a key that has "." or ".." between slashes. Use the aws command.',
    );
  const parameters = Object.entries(query).flatMap(([name, value]) =>
    value === undefined ? [] : [`${name}=${encodeURIComponent(value)}`],
  );
  return `/${segments.map(encodeURIComponent).join('/')}${parameters.length > 0 ? `?${parameters.join('&')}` : ''}`;
}
