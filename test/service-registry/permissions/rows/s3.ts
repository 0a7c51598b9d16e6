/** The rows of S3 whose permissions are all S3's own. s3-keys.ts has those that involve KMS. */

import { sourceHeaders } from '../../../../src/base/aws/migration.ts';
import { succeeded } from '../../../support/any-service.ts';
import { allow, type Permission, type Row, row, withTag } from '../row.ts';
import {
  type Headers,
  LOCKABLE,
  LOCKED,
  newName,
  newObject,
  newUpload,
  RETAINED,
  retrievalOf,
  STATED,
  TAGGED,
  uploadPart,
  withBody,
} from './buckets.ts';

const BYPASS: Headers = { 'x-amz-bypass-governance-retention': 'true' };
const MIGRATED: Headers = { ...STATED, [sourceHeaders.source]: 'aws' };
const withObjectTag = { 's3:RequestObjectTag/team': 'blue' };
const ofTaggedObject = { 's3:ExistingObjectTag/team': 'blue' };

const on = (arn: string, ...names: readonly string[]): readonly Permission[] =>
  names.map((name) => allow(`s3:${name}`, arn));

/** The permissions that a write with the headers `TAGGED` and `LOCKED` needs. */
const toTagAndLock = (arn: string): readonly Permission[] => [
  allow('s3:PutObject', arn, withObjectTag),
  allow('s3:PutObjectTagging', arn, withObjectTag),
  allow('s3:PutObjectRetention', arn, { 's3:object-lock-mode': 'GOVERNANCE' }),
  allow('s3:PutObjectLegalHold', arn, { 's3:object-lock-legal-hold': 'ON' }),
];

const deletionOf = (...objects: readonly string[]): string =>
  `<Delete>${objects.map((object) => `<Object>${object}</Object>`).join('')}</Delete>`;

/** A read shows an object's tag count and its lock only to a caller who may read them. */
const readWithDetails = (operation: string, method: string): Row =>
  row(operation, 'with the tags and the lock', async (site) => {
    const { path, arn } = await newObject(site, { ...TAGGED, ...LOCKED }, LOCKABLE);
    const details = ['x-amz-tagging-count', 'x-amz-object-lock-mode', 'x-amz-object-lock-legal-hold'];
    return {
      needs: on(arn, 'GetObject', 'GetObjectTagging', 'GetObjectRetention', 'GetObjectLegalHold'),
      send: ({ s3 }) => s3(method, path),
      isDenied: ({ headers }) => details.some((name) => headers[name] === undefined),
    };
  });

export const s3Rows: readonly Row[] = [
  row('s3:CreateBucket', 'with tags, Object Lock and an ownership', (site) => {
    const bucket = site.newName();
    const arn = `arn:aws:s3:::${bucket}`;
    const body =
      '<CreateBucketConfiguration><Tags><Tag><Key>team</Key><Value>blue</Value></Tag></Tags></CreateBucketConfiguration>';
    const headers = { ...LOCKABLE, 'x-amz-object-ownership': 'BucketOwnerEnforced' };
    return {
      needs: [
        ...on(
          arn,
          'CreateBucket',
          'PutBucketOwnershipControls',
          'PutBucketObjectLockConfiguration',
          'PutBucketVersioning',
        ),
        allow('s3:TagResource', arn, withTag),
      ],
      send: ({ s3 }) => s3('PUT', `/${bucket}`, { body, headers }),
    };
  }),
  row('s3:PutObject', 'with tags, a lock and a condition', async (site) => {
    const { path, arn, etag } = await newObject(site, {}, LOCKABLE);
    return {
      needs: [...toTagAndLock(arn), ...on(arn, 'GetObject')],
      send: ({ s3 }) => s3('PUT', path, withBody('new', { ...TAGGED, ...LOCKED, 'If-Match': etag })),
    };
  }),
  row('s3:PutObject', 'of a migration', async (site) => {
    const { path, arn } = await newName(site);
    return {
      needs: [allow('s3:PutObject', arn), allow('lockholm:StateObjectDate', arn)],
      send: ({ s3 }) => s3('PUT', path, withBody('new', MIGRATED)),
    };
  }),
  row('s3:PutObject', 'of a retrieval from the backup', async (site) => {
    const [from, to] = [await newName(site), await newName(site)];
    const headers = { ...STATED, ...TAGGED, ...(await retrievalOf(site, from, to, { version: 'old' })) };
    return {
      needs: [
        ...on(to.arn, 'PutObject', 'PutObjectTagging'),
        allow('lockholm:StateObjectDate', to.arn),
        ...['GetObject', 'GetObjectVersion', 'GetObjectTagging'].map((name) =>
          allow(`s3:${name}`, from.arn, ofTaggedObject),
        ),
      ],
      send: ({ s3 }) => s3('PUT', to.path, withBody('old', headers)),
    };
  }),
  row('s3:PutObject', 'of a retrieval of a version that has been tagged since', async (site) => {
    const [from, to] = [await newObject(site, TAGGED, LOCKABLE), await newName(site)];
    const headers = { ...STATED, ...(await retrievalOf(site, from, to, { version: from.version })) };
    return {
      needs: [
        allow('s3:PutObject', to.arn),
        allow('lockholm:StateObjectDate', to.arn),
        ...['GetObject', 'GetObjectVersion'].map((name) => allow(`s3:${name}`, from.arn, ofTaggedObject)),
      ],
      send: ({ s3 }) => s3('PUT', to.path, withBody('old', headers)),
    };
  }),
  row('s3:CreateMultipartUpload', 'with tags and a lock', async (site) => {
    const { path, arn } = await newName(site, LOCKABLE);
    return {
      needs: toTagAndLock(arn),
      send: ({ s3 }) => s3('POST', `${path}?uploads`, { headers: { ...TAGGED, ...LOCKED } }),
    };
  }),
  row('s3:CompleteMultipartUpload', 'of a migration', async (site) => {
    const name = await newName(site);
    const { path, partPath } = await newUpload(site, name);
    const body = await uploadPart(site, partPath);
    return {
      needs: [allow('s3:PutObject', name.arn), allow('lockholm:StateObjectDate', name.arn)],
      send: ({ s3 }) => s3('POST', path, { body, headers: MIGRATED }),
    };
  }),
  row('s3:CompleteMultipartUpload', 'with a condition', async (site) => {
    const object = await newObject(site);
    const { path, partPath } = await newUpload(site, object);
    const body = await uploadPart(site, partPath);
    return {
      needs: on(object.arn, 'PutObject', 'GetObject'),
      send: ({ s3 }) => s3('POST', path, { body, headers: { 'If-Match': object.etag } }),
    };
  }),
  row('s3:CopyObject', 'with new tags, a lock and a condition', async (site) => {
    const [from, to] = [await newObject(site, TAGGED), await newObject(site, {}, LOCKABLE)];
    const headers = { ...TAGGED, ...LOCKED, 'x-amz-tagging-directive': 'REPLACE', 'If-Match': to.etag };
    return {
      needs: [
        allow('s3:GetObject', from.arn, ofTaggedObject),
        ...toTagAndLock(to.arn),
        ...on(to.arn, 'GetObject'),
      ],
      send: ({ s3 }) => s3('PUT', to.path, { headers: { ...headers, 'x-amz-copy-source': from.path } }),
    };
  }),
  row('s3:CopyObject', 'with the tags of the source', async (site) => {
    const [from, to] = [await newObject(site, TAGGED), await newName(site)];
    return {
      needs: [
        ...['GetObject', 'GetObjectTagging'].map((name) => allow(`s3:${name}`, from.arn, ofTaggedObject)),
        // The write is checked without tags first, and again when the tags of the source are known.
        { ...allow('s3:PutObject', to.arn), unless: withObjectTag },
        allow('s3:PutObject', to.arn, withObjectTag),
        allow('s3:PutObjectTagging', to.arn, withObjectTag),
      ],
      send: ({ s3 }) => s3('PUT', to.path, { headers: { 'x-amz-copy-source': from.path } }),
    };
  }),
  row('s3:CopyObject', 'of a version with tags', async (site) => {
    const [from, to] = [await newObject(site, TAGGED, LOCKABLE), await newName(site)];
    return {
      needs: [
        allow('s3:GetObjectVersion', from.arn, { 's3:VersionId': from.version }),
        ...on(from.arn, 'GetObjectVersionTagging'),
        ...on(to.arn, 'PutObject', 'PutObjectTagging'),
      ],
      send: ({ s3 }) => s3('PUT', to.path, { headers: { 'x-amz-copy-source': from.versionPath } }),
    };
  }),
  row('s3:CopyObject', 'from another account', async (site) => {
    const [from, bucket] = [await newObject(site), site.newName()];
    succeeded(await site.other.s3('PUT', `/${bucket}`));
    return {
      isFromOtherAccount: true,
      needs: [
        allow('s3:GetObject', from.arn),
        { ...allow('s3:GetObject', from.arn), givenBy: 'bucket policy' },
        allow('s3:PutObject', `arn:aws:s3:::${bucket}/a`),
      ],
      send: ({ s3 }) => s3('PUT', `/${bucket}/a`, { headers: { 'x-amz-copy-source': from.path } }),
    };
  }),
  row('s3:UploadPartCopy', 'of a version', async (site) => {
    const [from, to] = [await newObject(site, {}, LOCKABLE), await newName(site)];
    const { partPath } = await newUpload(site, to);
    return {
      needs: [...on(from.arn, 'GetObjectVersion'), ...on(to.arn, 'PutObject')],
      send: ({ s3 }) => s3('PUT', partPath, { headers: { 'x-amz-copy-source': from.versionPath } }),
    };
  }),
  readWithDetails('s3:GetObject', 'GET'),
  readWithDetails('s3:HeadObject', 'HEAD'),
  row('s3:GetObjectAttributes', 'of the current version', async (site) => {
    const { path, arn } = await newObject(site);
    return {
      needs: on(arn, 'GetObjectAttributes', 'GetObject'),
      send: ({ s3 }) => s3('GET', `${path}?attributes`, { headers: { 'x-amz-object-attributes': 'ETag' } }),
    };
  }),
  row('s3:GetObjectAttributes', 'of a named version', async (site) => {
    const { versionPath, arn } = await newObject(site, {}, LOCKABLE);
    return {
      needs: on(arn, 'GetObjectVersionAttributes', 'GetObjectVersion'),
      send: ({ s3 }) =>
        s3('GET', `${versionPath}&attributes`, { headers: { 'x-amz-object-attributes': 'ETag' } }),
    };
  }),
  row('s3:GetObjectTagging', 'of a missing object', async (site) => {
    const { path, arn, bucketArn } = await newName(site);
    return {
      needs: [allow('s3:GetObjectTagging', arn), allow('s3:ListBucket', bucketArn, { 's3:prefix': 'a' })],
      send: ({ s3 }) => s3('GET', `${path}?tagging`),
      error: 'NoSuchKey',
    };
  }),
  row('s3:CopyObject', 'of a missing object', async (site) => {
    const [from, to] = [await newName(site), await newName(site)];
    return {
      needs: [...on(from.arn, 'GetObject'), ...on(from.bucketArn, 'ListBucket'), ...on(to.arn, 'PutObject')],
      send: ({ s3 }) => s3('PUT', to.path, { headers: { 'x-amz-copy-source': from.path } }),
      error: 'NoSuchKey',
    };
  }),
  row('s3:PutObjectRetention', 'that shortens a retention', async (site) => {
    const { path, arn } = await newObject(site, RETAINED, LOCKABLE);
    const body =
      '<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2098-01-01T00:00:00Z</RetainUntilDate></Retention>';
    return {
      needs: on(arn, 'PutObjectRetention', 'BypassGovernanceRetention'),
      send: ({ s3 }) => s3('PUT', `${path}?retention`, withBody(body, BYPASS)),
    };
  }),
  row('s3:DeleteObject', 'with a condition', async (site) => {
    const { path, arn, etag } = await newObject(site);
    return {
      needs: on(arn, 'DeleteObject', 'GetObject'),
      send: ({ s3 }) => s3('DELETE', path, { headers: { 'If-Match': etag } }),
    };
  }),
  row('s3:DeleteObject', 'of a locked version, with a condition', async (site) => {
    const { versionPath, arn, etag } = await newObject(site, RETAINED, LOCKABLE);
    return {
      needs: on(arn, 'DeleteObjectVersion', 'GetObjectVersion', 'BypassGovernanceRetention'),
      send: ({ s3 }) => s3('DELETE', versionPath, { headers: { ...BYPASS, 'If-Match': etag } }),
    };
  }),
  row('s3:DeleteObject', 'of a migration', async (site) => {
    const { path, arn } = await newName(site, LOCKABLE);
    return {
      needs: [allow('s3:DeleteObject', arn), allow('lockholm:StateObjectDate', arn)],
      send: ({ s3 }) => s3('DELETE', path, { headers: { ...MIGRATED, [sourceHeaders.version]: 'marker' } }),
    };
  }),
  row('s3:DeleteObjects', 'on each key', async (site) => {
    const { bucket, bucketArn } = await newName(site);
    const keys = ['a', 'b', 'c'];
    return {
      needs: keys.map((key) => allow('s3:DeleteObject', `${bucketArn}/${key}`)),
      send: ({ s3 }) =>
        s3('POST', `/${bucket}?delete`, withBody(deletionOf(...keys.map((key) => `<Key>${key}</Key>`)))),
    };
  }),
  row('s3:DeleteObject', 'of the version null, with a condition', async (site) => {
    const { path, arn, etag } = await newObject(site);
    return {
      needs: on(arn, 'DeleteObjectVersion', 'GetObjectVersion'),
      send: ({ s3 }) => s3('DELETE', `${path}?versionId=null`, { headers: { 'If-Match': etag } }),
    };
  }),
  row('s3:DeleteObjects', 'of the version null, and of its key', async (site) => {
    const { bucket, arn } = await newObject(site);
    const body = deletionOf('<Key>a</Key><VersionId>null</VersionId>', '<Key>a</Key>');
    return {
      needs: on(arn, 'DeleteObjectVersion', 'DeleteObject'),
      send: ({ s3 }) => s3('POST', `/${bucket}?delete`, withBody(body)),
    };
  }),
  row('s3:DeleteObjects', 'of a locked version, with a condition', async (site) => {
    const { bucket, arn, version, etag } = await newObject(site, RETAINED, LOCKABLE);
    const body = deletionOf(`<Key>a</Key><VersionId>${version}</VersionId><ETag>${etag}</ETag>`);
    return {
      needs: [
        allow('s3:DeleteObjectVersion', arn, { 's3:VersionId': version }),
        ...on(arn, 'GetObjectVersion', 'BypassGovernanceRetention'),
      ],
      send: ({ s3 }) => s3('POST', `/${bucket}?delete`, withBody(body, BYPASS)),
    };
  }),
];
