/** Reads the versions of a bucket, and their tags and locks, through the S3 API. */
import type { IncomingHttpHeaders } from 'node:http';
import { parseLongXml, parseXml, type XmlNode } from '../../server/platform/api/rest-xml/xml.ts';
import { type ApiClient, ApiFailure, type S3Request } from '../api-client.ts';

export const SSE = 'x-amz-server-side-encryption';
export const KEY_ID = `${SSE}-aws-kms-key-id`;
export const UNTIL = 'x-amz-object-lock-retain-until-date';
export const HOLD = 'x-amz-object-lock-legal-hold';

export interface Version {
  readonly bucket: string;
  readonly key: string;
  /** Absent for whichever version is current. */
  readonly versionId?: string | undefined;
}

export interface Scope {
  readonly bucket: string;
  readonly prefix: string;
  /** Whether `prefix` is the whole name of one object. */
  readonly isExact: boolean;
}

export const textOf = (node: XmlNode | undefined, name: string): string => node?.one(name)?.text ?? '';
const decodeKey = (text: string): string => decodeURIComponent(text.replaceAll('+', ' '));

/** Yields all versions under a prefix, except delete markers. */
export async function* listVersions(
  api: ApiClient,
  { bucket, prefix, isExact }: Scope,
): AsyncGenerator<Version & { readonly isLatest: boolean }> {
  for (let markers = {}; ; ) {
    const query = { versions: '', prefix, 'encoding-type': 'url', ...markers };
    const page = await parseLongXml(
      (await api.s3({ method: 'GET', bucket, query })).body,
      'ListVersionsResult',
    );
    for (const each of page.all('Version')) {
      const key = decodeKey(textOf(each, 'Key'));
      if (isExact && key !== prefix) return;
      yield {
        bucket,
        key,
        versionId: textOf(each, 'VersionId'),
        isLatest: textOf(each, 'IsLatest') === 'true',
      };
    }
    if (textOf(page, 'IsTruncated') !== 'true') return;
    markers = {
      'key-marker': decodeKey(textOf(page, 'NextKeyMarker')),
      'version-id-marker': textOf(page, 'NextVersionIdMarker') || undefined,
    };
  }
}

/** Counts the unfinished multipart uploads under a prefix. */
export async function countUploads(api: ApiClient, { bucket, prefix, isExact }: Scope): Promise<number> {
  for (let count = 0, markers = {}; ; ) {
    const query = { uploads: '', prefix, 'encoding-type': 'url', ...markers };
    const { body } = await api.s3({ method: 'GET', bucket, query });
    const page = await parseLongXml(body, 'ListMultipartUploadsResult');
    count += page
      .all('Upload')
      .filter((each) => !isExact || decodeKey(textOf(each, 'Key')) === prefix).length;
    if (textOf(page, 'IsTruncated') !== 'true') return count;
    markers = {
      'key-marker': decodeKey(textOf(page, 'NextKeyMarker')),
      'upload-id-marker': textOf(page, 'NextUploadIdMarker'),
    };
  }
}

const findReply = (api: ApiClient, request: S3Request) =>
  api.s3(request).catch((error: unknown) => {
    if (error instanceof ApiFailure && error.status === 404) return undefined;
    throw error;
  });

/** Returns undefined if the version was deleted. */
export const headOf = async (
  api: ApiClient,
  { bucket, key, versionId }: Version,
): Promise<IncomingHttpHeaders | undefined> =>
  (await findReply(api, { method: 'HEAD', bucket, key, query: { versionId } }))?.headers;

/** Returns the document of a subresource, or undefined if it is not set. */
export async function documentOf(
  api: ApiClient,
  { bucket, key, versionId }: Partial<Version> & Pick<Version, 'bucket'>,
  subresource: string,
  root: string,
): Promise<XmlNode | undefined> {
  const reply = await findReply(api, { method: 'GET', bucket, key, query: { [subresource]: '', versionId } });
  return reply && parseXml(reply.body, root);
}

/**
 * Returns the lock in force as request headers. HeadObject would silently omit a lock that the caller may not
 * read.
 */
export async function lockOf(api: ApiClient, version: Version): Promise<Readonly<Record<string, string>>> {
  const retention = await documentOf(api, version, 'retention', 'Retention');
  const hold = await documentOf(api, version, 'legal-hold', 'LegalHold');
  const until = textOf(retention, 'RetainUntilDate');
  return {
    ...(Date.parse(until) > Date.now() && {
      'x-amz-object-lock-mode': textOf(retention, 'Mode'),
      [UNTIL]: until,
    }),
    ...(textOf(hold, 'Status') === 'ON' && { [HOLD]: 'ON' }),
  };
}

/** Returns the tags in the form of `x-amz-tagging`. */
export async function tagsOf(api: ApiClient, version: Version): Promise<string> {
  const tags = (await documentOf(api, version, 'tagging', 'Tagging'))?.one('TagSet')?.all('Tag') ?? [];
  return tags
    .map((tag) => ['Key', 'Value'].map((name) => encodeURIComponent(textOf(tag, name))).join('='))
    .join('&');
}
