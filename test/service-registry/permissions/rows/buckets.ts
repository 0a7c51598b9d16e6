/** The buckets, objects and uploads that the rows of S3 use. */

import { hash } from 'node:crypto';
import { sourceHeaders } from '../../../../src/base/aws/migration.ts';
import { FIRST_ACCOUNT } from '../../../../src/base/ids.ts';
import { callOperator } from '../../../../src/cli/client/operator-client.ts';
import type { S3Options } from '../../../s3/s3-raw.ts';
import { element, succeeded } from '../../../support/any-service.ts';
import type { Site } from '../site.ts';

export type Headers = Readonly<Record<string, string>>;

export const LOCKABLE: Headers = { 'x-amz-bucket-object-lock-enabled': 'true' };
export const TAGGED: Headers = { 'x-amz-tagging': 'team=blue' };
export const RETAINED: Headers = {
  'x-amz-object-lock-mode': 'GOVERNANCE',
  'x-amz-object-lock-retain-until-date': '2099-01-01T00:00:00Z',
};
export const LOCKED: Headers = { ...RETAINED, 'x-amz-object-lock-legal-hold': 'ON' };
/** The original id and date of a version, which a migration or a retrieval from the backup states. */
export const STATED: Headers = {
  [sourceHeaders.version]: 'null',
  [sourceHeaders.date]: '2020-01-01T00:00:00Z',
};

/** Returns a request with a body and its digest, which locks and some documents require. */
export const withBody = (body: string, headers: Headers = {}): S3Options => ({
  body,
  headers: { 'Content-MD5': hash('md5', body, 'base64'), ...headers },
});

/** Creates a bucket, and returns the names of an object in it that does not exist yet. */
export async function newName(site: Site, ofBucket: Headers = {}) {
  const bucket = site.newName();
  succeeded(await site.s3('PUT', `/${bucket}`, { headers: ofBucket }));
  const bucketArn = `arn:aws:s3:::${bucket}`;
  return { bucket, bucketArn, path: `/${bucket}/a`, arn: `${bucketArn}/a` };
}

/** Creates an object with the key `a` in a new bucket. */
export async function newObject(site: Site, headers: Headers = {}, ofBucket: Headers = {}) {
  const name = await newName(site, ofBucket);
  const reply = await site.s3('PUT', name.path, withBody('content', headers));
  succeeded(reply);
  const version = String(reply.headers['x-amz-version-id']);
  return {
    ...name,
    version,
    versionPath: `${name.path}?versionId=${version}`,
    etag: String(reply.headers.etag),
  };
}

/** Starts an upload of the object `name`, and returns its path and that of its first part. */
export async function newUpload(site: Site, name: { readonly path: string }, headers: Headers = {}) {
  const id = element(succeeded(await site.s3('POST', `${name.path}?uploads`, { headers })), 'UploadId');
  return { path: `${name.path}?uploadId=${id}`, partPath: `${name.path}?partNumber=1&uploadId=${id}` };
}

/** Uploads a part, and returns the document that completes the upload. */
export async function uploadPart(site: Site, partPath: string, sha256?: true): Promise<string> {
  const checksum = hash('sha256', 'part', 'base64');
  const reply = await site.s3('PUT', partPath, {
    body: 'part',
    headers: sha256 ? { 'x-amz-checksum-sha256': checksum } : {},
  });
  succeeded(reply);
  const members = `<PartNumber>1</PartNumber><ETag>${reply.headers.etag}</ETag>${sha256 ? `<ChecksumSHA256>${checksum}</ChecksumSHA256>` : ''}`;
  return `<CompleteMultipartUpload><Part>${members}</Part></CompleteMultipartUpload>`;
}

/** Permits a retrieval from the backup as the operator, and returns the headers of its writes. */
export async function retrievalOf(
  { server }: Site,
  from: { readonly bucket: string },
  to: { readonly bucket: string },
  history: object,
): Promise<Headers> {
  const { Token } = await callOperator(server.data, 'RetrieveObjects', {
    AccountId: FIRST_ACCOUNT,
    Bucket: from.bucket,
    Path: '',
    Time: new Date().toISOString(),
    ToBucket: to.bucket,
    Overwrite: false,
  });
  return {
    [sourceHeaders.retrieval]: Token,
    [sourceHeaders.history]: btoa(JSON.stringify({ earlier: [], ...history })),
  };
}
