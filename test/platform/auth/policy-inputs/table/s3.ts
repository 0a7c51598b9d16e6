/** The rows for S3. */
import { hash } from 'node:crypto';
import {
  customerKeyHeaders,
  KeyId,
  newerVersion,
  olderVersion,
  otherKey,
  presigned,
  rest,
  underKey,
} from '../probes.ts';
import { ANY, absent, date, type Entry, flag, iso, number, type Row, requestTags } from './row.ts';

const SSE = 'x-amz-server-side-encryption';
/** Nine and a half days from now, which S3 rounds up to ten. */
const retainUntil = (Math.floor(Date.now() / 1000) + 9.5 * 86_400) * 1000;
const GRANTS = ['full-control', 'read', 'read-acp', 'write', 'write-acp'];
const grantee = (index: number): string => `id=${String(index).repeat(64)}`;
const LOCATION = '<LocationConstraint>eu-west-1</LocationConstraint>';
const TAG = '<Tag><Key>Team</Key><Value>requested</Value></Tag>';

export const s3Entries: readonly Entry[] = [
  [
    's3:ListBucket',
    rest('s3:ListBucket', 'GET /values?prefix=a%2Fb&delimiter=-&max-keys=5'),
    ['s3:prefix', 'a/b', 'a%2Fb'],
    ['s3:delimiter', '-', '/'],
    number('s3:max-keys', 5),
    ['s3:authType', 'REST-HEADER', 'REST-QUERY-STRING'],
    ['s3:signatureversion', 'AWS4-HMAC-SHA256', 'AWS'],
  ],
  ['a presigned URL', presigned, ['s3:authType', 'REST-QUERY-STRING', 'REST-HEADER']],
  [
    's3:ListObjectAnnotations',
    rest(
      's3:ListObjectAnnotations',
      'GET /values/object?annotation&annotation-prefix=a&max-annotation-results=5',
    ),
    ['s3:annotation-prefix', 'a', 'object'],
    number('s3:max-annotation-results', 5),
  ],
  [
    's3:GetObjectVersion',
    rest('s3:GetObjectVersion', `GET /values/object?versionId=${olderVersion}`),
    ['s3:versionid', olderVersion, newerVersion],
    ['s3:ExistingObjectTag/Team', 'older', 'newer'],
  ],
  [
    's3:PutObject',
    rest('s3:PutObject', 'PUT /values/object', {
      body: 'text',
      headers: {
        ...underKey.headers,
        'Content-MD5': hash('md5', 'text', 'base64'),
        'If-None-Match': '*',
        'x-amz-acl': 'bucket-owner-full-control',
        'x-amz-storage-class': 'STANDARD_IA',
        'x-amz-tagging': 'first=other&Team=requested',
        'x-amz-object-lock-mode': 'GOVERNANCE',
        'x-amz-object-lock-retain-until-date': iso(retainUntil),
        'x-amz-object-lock-legal-hold': 'ON',
      },
    }),
    ['s3:x-amz-content-sha256', hash('sha256', 'text'), 'UNSIGNED-PAYLOAD'],
    ['s3:if-none-match', '*', '"*"'],
    ['s3:x-amz-acl', 'bucket-owner-full-control', 'private'],
    ['s3:x-amz-storage-class', 'STANDARD_IA', 'STANDARD'],
    [`s3:${SSE}`, 'aws:kms', 'AES256'],
    [`s3:${SSE}-aws-kms-key-id`, KeyId, otherKey],
    ['s3:RequestObjectTag/Team', 'requested', 'newer'],
    ['s3:RequestObjectTagKeys', 'Team', 'team', ANY],
    ['s3:object-lock-mode', 'GOVERNANCE', 'COMPLIANCE'],
    ['s3:object-lock-legal-hold', 'ON', 'OFF'],
    date('s3:object-lock-retain-until-date', retainUntil),
    number('s3:object-lock-remaining-retention-days', 10),
    flag('s3:ObjectCreationOperation', true),
  ],
  [
    's3:PutObject with a customer-provided key',
    rest('s3:PutObject', 'PUT /values/object', {
      headers: { ...customerKeyHeaders, 'If-Match': '"a"' },
    }),
    [`s3:${SSE}-customer-algorithm`, 'AES256', 'aws:kms'],
    ['s3:if-match', '"a"', '*'],
    absent(`s3:${SSE}-customer-key`),
  ],
  [
    'the start of a multipart upload',
    rest('s3:PutObject', 'POST /values/new?uploads'),
    flag('s3:ObjectCreationOperation', false),
  ],
  [
    'a copy',
    rest('s3:PutObject', 'PUT /values/new', {
      headers: {
        'x-amz-copy-source': '/values/%6Fbject',
        'x-amz-metadata-directive': 'REPLACE',
        'x-amz-object-annotation-directive': 'COPY',
      },
    }),
    ['s3:x-amz-copy-source', 'values/object', 'values/new'],
    ['s3:x-amz-metadata-directive', 'REPLACE', 'COPY'],
    ['s3:x-amz-object-annotation-directive', 'COPY', 'REPLACE'],
    ['s3:RequestObjectTag/Team', 'newer', 'older'],
  ],
  [
    's3:PutBucketAcl',
    rest('s3:PutBucketAcl', 'PUT /values?acl', {
      headers: Object.fromEntries(GRANTS.map((name, index) => [`x-amz-grant-${name}`, grantee(index)])),
    }),
    ...GRANTS.map((name, index): Row => [`s3:x-amz-grant-${name}`, grantee(index), grantee(index + 1)]),
  ],
  [
    's3:CreateBucket',
    rest('s3:CreateBucket', 'PUT /created', {
      headers: { 'x-amz-object-ownership': 'ObjectWriter', 'x-amz-bucket-namespace': 'global' },
      body: `<CreateBucketConfiguration>${LOCATION}<Tags>${TAG}</Tags></CreateBucketConfiguration>`,
    }),
    ['s3:LocationConstraint', 'eu-west-1', 'us-east-1'],
    ['s3:x-amz-object-ownership', 'ObjectWriter', 'BucketOwnerEnforced'],
    ['s3:x-amz-bucket-namespace', 'global', 'account-regional'],
    ...requestTags,
  ],
];
