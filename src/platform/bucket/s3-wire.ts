/** Builds request paths and parses error responses, for clients of the S3 API. */
import { parseXml } from '../api/rest-xml/xml.ts';

/**
 * Query parameters. Undefined values are omitted. A subresource has an empty value, as in `{ versions: '' }`.
 */
export type S3Query = Readonly<Record<string, string | undefined>>;

/** Returns the encoded path of a bucket or object, which is also the form of `x-amz-copy-source`. */
export function s3Path(bucket: string, key?: string, query: S3Query = {}): string {
  const path = ['', bucket, ...(key?.split('/') ?? [])].map(encodeURIComponent).join('/');
  const parameters = Object.entries(query).flatMap(([name, value]) =>
    value === undefined ? [] : [`${name}=${encodeURIComponent(value)}`],
  );
  return parameters.length > 0 ? `${path}?${parameters.join('&')}` : path;
}

/** Returns the code, message, detail and Region of an error document, or undefined if the body is not one. */
export function parseXmlError(body: Buffer, root = 'Error') {
  try {
    const document = parseXml(body, root);
    const error = document.one('Error') ?? document;
    return {
      code: error.one('Code')?.text,
      message: error.one('Message')?.text,
      detail: error.one('Detail')?.text,
      region: error.one('Region')?.text,
    };
  } catch {
    return undefined;
  }
}
