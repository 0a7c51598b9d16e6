/** The rows of S3 in which it calls KMS on the caller's behalf. */

import { createHmac } from 'node:crypto';
import { ObjectKey } from '../../../../src/s3/envelope/object-key.ts';
import { bindingOf } from '../../../../src/s3/model/rows.ts';
import { type S3Reply, send } from '../../../s3/s3-raw.ts';
import { element } from '../../../support/any-service.ts';
import type { Credentials } from '../../../system/clients/environment.ts';
import { allow, type Permission, type Row, row } from '../row.ts';
import type { Client, Site } from '../site.ts';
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
  uploadPart,
  withBody,
} from './buckets.ts';

const KEY_HEADER = 'x-amz-server-side-encryption-aws-kms-key-id';
const under = (key: string): Headers => ({ 'x-amz-server-side-encryption': 'aws:kms', [KEY_HEADER]: key });

/** Returns the permission to use a key through S3, for the object or bucket with this ARN. */
const useOf = (key: string, name: 'GenerateDataKey' | 'Decrypt', arn: string): Permission =>
  allow(`kms:${name}`, key, {
    'kms:ViaService': 's3.us-east-1.amazonaws.com',
    'kms:EncryptionContext:aws:s3:arn': arn,
  });

async function newEncrypted(site: Site, headers: Headers = {}, ofBucket: Headers = {}) {
  const key = await site.newKey();
  return { key, ...(await newObject(site, { ...under(key), ...headers }, ofBucket)) };
}

/** Starts an upload under a new key. The checksums of its parts are encrypted under that key too. */
async function newEncryptedUpload(site: Site, headers: Headers = { 'x-amz-checksum-algorithm': 'SHA256' }) {
  const [key, name] = [await site.newKey(), await newName(site)];
  return { key, arn: name.arn, ...(await newUpload(site, name, { ...under(key), ...headers })) };
}

/** Uploads a form (S3 API reference, "Browser-based uploads using POST"). */
function postForm(
  { server }: Site,
  { accessKeyId, secretAccessKey }: Credentials,
  bucket: string,
  given: Headers,
) {
  const date = new Date().toISOString().replaceAll(/[-:]|\.\d+/g, '');
  const scope = [date.slice(0, 8), 'us-east-1', 's3', 'aws4_request'];
  const fields = {
    ...given,
    'x-amz-algorithm': 'AWS4-HMAC-SHA256',
    'x-amz-credential': [accessKeyId, ...scope].join('/'),
    'x-amz-date': date,
  };
  const conditions = Object.entries({ bucket, ...fields }).map(([name, value]) => ({ [name]: value }));
  const policy = btoa(JSON.stringify({ expiration: '2099-01-01T00:00:00Z', conditions }));
  const signature = [...scope, policy].reduce(
    (key, text) => createHmac('sha256', key).update(text).digest(),
    Buffer.from(`AWS4${secretAccessKey}`),
  );
  const parts = Object.entries({
    ...fields,
    policy,
    'x-amz-signature': signature.toString('hex'),
    file: 'content',
  });
  const body = `${parts.map(([name, value]) => `--part\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`).join('')}--part--\r\n`;
  const { hostname, port } = new URL(server.endpoint);
  const headers = { 'Content-Type': 'multipart/form-data; boundary=part', 'Content-Length': body.length };
  return send({ hostname, port, method: 'POST', path: `/${bucket}`, headers }, body);
}

/**
 * Runs a pass of RekeyObjects, and returns the first page that fails or leaves something, or the last one.
 */
async function rekey(
  { s3 }: Client,
  bucket: string,
  query: Readonly<Record<string, string>>,
): Promise<S3Reply> {
  for (let marker = {}; ; ) {
    const page = await s3('POST', `/${bucket}?rekey&${new URLSearchParams({ ...query, ...marker })}`);
    const next = element(page.text, 'NextMarker');
    if (next === '' || leavesSomething(page)) return page;
    marker = { marker: next };
  }
}
const leavesSomething = ({ text }: S3Reply): boolean => text.includes('<Left>');

const toList = (bucketArn: string): readonly Permission[] =>
  ['RekeyObjects', 'ListBucketVersions', 'ListBucketMultipartUploads'].map((name) =>
    allow(`s3:${name}`, bucketArn),
  );

/** A retrieval from the backup needs the permissions to read the version, including those on its old key. */
const retrieveEncrypted = (
  operation: string,
  write: (client: Client, path: string, headers: Headers) => Promise<S3Reply>,
): Row =>
  row(operation, 'of a retrieval of an object under a KMS key', async (site) => {
    const [keyArn, from, to] = [await site.newKey(), await newName(site), await newName(site)];
    const input = { KeyId: keyArn, KeySpec: 'AES_256', EncryptionContext: { 'aws:s3:arn': from.arn } };
    const { CiphertextBlob: dataKey } = await site.json('kms:GenerateDataKey', input);
    const headers = await retrievalOf(site, from, to, { wrap: { keyArn, dataKey } });
    return {
      needs: [
        allow('s3:PutObject', to.arn),
        allow('lockholm:StateObjectDate', to.arn),
        allow('s3:GetObject', from.arn),
        useOf(keyArn, 'Decrypt', from.arn),
      ],
      send: (client) => write(client, to.path, headers),
    };
  });

/** Returns the history of a version in the backup, whose object key is wrapped under a new KMS key. */
async function newWrappedKey(site: Site, { bucket, arn }: { bucket: string; arn: string }) {
  const keyArn = await site.newKey();
  const input = { KeyId: keyArn, KeySpec: 'AES_256', EncryptionContext: { 'aws:s3:arn': arn } };
  const { CiphertextBlob: dataKey, Plaintext } = await site.json('kms:GenerateDataKey', input);
  const generation = '00'.repeat(16);
  const binding = bindingOf(bucket, arn.slice(arn.indexOf('/') + 1), generation);
  const objectKey = ObjectKey.generate().wrap(Buffer.from(Plaintext, 'base64'), binding).toString('base64');
  return { keyArn, history: { wrap: { keyArn, dataKey }, content: { generation, objectKey } } };
}

export const s3KeyRows: readonly Row[] = [
  row('s3:PutObject', 'under a KMS key', async (site) => {
    const [key, { path, arn }] = [await site.newKey(), await newName(site)];
    return {
      needs: [allow('s3:PutObject', arn, { [`s3:${KEY_HEADER}`]: key }), useOf(key, 'GenerateDataKey', arn)],
      send: ({ s3 }) => s3('PUT', path, withBody('content', under(key))),
    };
  }),
  row('s3:PutObject', 'with a bucket key that another caller has used', async (site) => {
    const bucketKey = { 'x-amz-server-side-encryption-bucket-key-enabled': 'true' };
    const { key, path, arn, bucketArn } = await newEncrypted(site, bucketKey);
    return {
      needs: [allow('s3:PutObject', arn), useOf(key, 'GenerateDataKey', bucketArn)],
      send: ({ s3 }) => s3('PUT', path, withBody('content', { ...under(key), ...bucketKey })),
    };
  }),
  retrieveEncrypted('s3:PutObject', ({ s3 }, path, headers) =>
    s3('PUT', path, withBody('old', { ...STATED, ...headers })),
  ),
  retrieveEncrypted('s3:CreateMultipartUpload', ({ s3 }, path, headers) =>
    s3('POST', `${path}?uploads`, { headers }),
  ),
  row('s3:UnwrapDataKey', 'of a tagged version', async (site) => {
    const [from, to] = [await newName(site), await newName(site)];
    const { keyArn, history } = await newWrappedKey(site, from);
    const headers = {
      ...(await retrievalOf(site, from, to, { ...history, version: 'v1' })),
      'x-amz-tagging': 'team=blue',
    };
    return {
      needs: [
        allow('lockholm:StateObjectDate', to.arn),
        ...['GetObject', 'GetObjectVersion', 'GetObjectTagging'].map((name) => allow(`s3:${name}`, from.arn)),
        useOf(keyArn, 'Decrypt', from.arn),
      ],
      send: ({ s3 }) => s3('POST', `${to.path}?lockholm-unwrap`, { headers }),
    };
  }),
  row('s3:PostObject', 'with tags, under a KMS key', async (site) => {
    const [key, { bucket, arn }] = [await site.newKey(), await newName(site)];
    const tagging = '<Tagging><TagSet><Tag><Key>team</Key><Value>blue</Value></Tag></TagSet></Tagging>';
    return {
      needs: [
        allow('s3:PutObject', arn),
        allow('s3:PutObjectTagging', arn),
        useOf(key, 'GenerateDataKey', arn),
      ],
      send: ({ credentials }) => postForm(site, credentials, bucket, { key: 'a', tagging, ...under(key) }),
    };
  }),
  row('s3:PostObject', 'with a lock, under a KMS key', async (site) => {
    const [key, { bucket, arn }] = [await site.newKey(), await newName(site, LOCKABLE)];
    const fields = { key: 'a', ...withBody('content', { ...LOCKED, ...under(key) }).headers };
    return {
      needs: [
        allow('s3:PutObject', arn),
        allow('s3:PutObjectRetention', arn, { 's3:object-lock-mode': 'GOVERNANCE' }),
        allow('s3:PutObjectLegalHold', arn, { 's3:object-lock-legal-hold': 'ON' }),
        useOf(key, 'GenerateDataKey', arn),
      ],
      send: ({ credentials }) => postForm(site, credentials, bucket, fields),
    };
  }),
  row('s3:GetObject', 'under a KMS key', async (site) => {
    const { key, path, arn } = await newEncrypted(site);
    return {
      needs: [allow('s3:GetObject', arn), useOf(key, 'Decrypt', arn)],
      send: ({ s3 }) => s3('GET', path),
    };
  }),
  row('s3:HeadObject', 'with the checksum, under a KMS key', async (site) => {
    const { key, path, arn } = await newEncrypted(site);
    return {
      needs: [allow('s3:GetObject', arn), useOf(key, 'Decrypt', arn)],
      send: ({ s3 }) => s3('HEAD', path, { headers: { 'x-amz-checksum-mode': 'ENABLED' } }),
    };
  }),
  row('s3:GetObjectAttributes', 'with the checksum, under a KMS key', async (site) => {
    const { key, path, arn } = await newEncrypted(site);
    return {
      needs: [allow('s3:GetObjectAttributes', arn), allow('s3:GetObject', arn), useOf(key, 'Decrypt', arn)],
      send: ({ s3 }) =>
        s3('GET', `${path}?attributes`, { headers: { 'x-amz-object-attributes': 'Checksum' } }),
    };
  }),
  row('s3:CopyObject', 'between two KMS keys', async (site) => {
    const [from, to, key] = [await newEncrypted(site), await newName(site), await site.newKey()];
    return {
      needs: [
        allow('s3:GetObject', from.arn),
        useOf(from.key, 'Decrypt', from.arn),
        allow('s3:PutObject', to.arn),
        useOf(key, 'GenerateDataKey', to.arn),
      ],
      send: ({ s3 }) => s3('PUT', to.path, { headers: { ...under(key), 'x-amz-copy-source': from.path } }),
    };
  }),
  row('s3:CreateMultipartUpload', 'under a KMS key', async (site) => {
    const [key, { path, arn }] = [await site.newKey(), await newName(site)];
    return {
      needs: [allow('s3:PutObject', arn), useOf(key, 'GenerateDataKey', arn)],
      send: ({ s3 }) => s3('POST', `${path}?uploads`, { headers: under(key) }),
    };
  }),
  row('s3:UploadPart', 'under a KMS key', async (site) => {
    const { key, arn, partPath } = await newEncryptedUpload(site, {});
    return {
      needs: [allow('s3:PutObject', arn), useOf(key, 'Decrypt', arn)],
      send: ({ s3 }) => s3('PUT', partPath, { body: 'part' }),
    };
  }),
  row('s3:UploadPartCopy', 'between two KMS keys', async (site) => {
    const [from, to] = [await newEncrypted(site), await newEncryptedUpload(site, {})];
    return {
      needs: [
        allow('s3:GetObject', from.arn),
        useOf(from.key, 'Decrypt', from.arn),
        allow('s3:PutObject', to.arn),
        useOf(to.key, 'Decrypt', to.arn),
      ],
      send: ({ s3 }) => s3('PUT', to.partPath, { headers: { 'x-amz-copy-source': from.path } }),
    };
  }),
  row('s3:ListParts', 'with checksums, under a KMS key', async (site) => {
    const { key, arn, path, partPath } = await newEncryptedUpload(site);
    await uploadPart(site, partPath, true);
    return {
      needs: [allow('s3:ListMultipartUploadParts', arn), useOf(key, 'Decrypt', arn)],
      send: ({ s3 }) => s3('GET', path),
    };
  }),
  row('s3:CompleteMultipartUpload', 'with checksums, under a KMS key', async (site) => {
    const { key, arn, path, partPath } = await newEncryptedUpload(site);
    const body = await uploadPart(site, partPath, true);
    return {
      needs: [allow('s3:PutObject', arn), useOf(key, 'Decrypt', arn)],
      send: ({ s3 }) => s3('POST', path, { body }),
    };
  }),
  row('s3:UpdateObjectEncryption', 'between two KMS keys', async (site) => {
    const [{ key, path, arn }, next] = [await newEncrypted(site), await site.newKey()];
    const body = `<ObjectEncryption><SSE-KMS><KMSKeyArn>${next}</KMSKeyArn></SSE-KMS></ObjectEncryption>`;
    return {
      needs: [
        allow('s3:UpdateObjectEncryption', arn, { [`s3:${KEY_HEADER}`]: next }),
        useOf(key, 'Decrypt', arn),
        useOf(next, 'GenerateDataKey', arn),
      ],
      send: ({ s3 }) => s3('PUT', `${path}?encryption`, withBody(body)),
    };
  }),
  row('s3:RekeyObjects', 'that changes the default key', async (site) => {
    const [key, { bucket, bucketArn }] = [await site.newKey(), await newName(site)];
    return {
      needs: [
        ...toList(bucketArn),
        allow('s3:PutEncryptionConfiguration', bucketArn),
        allow('s3:PutObject', `${bucketArn}/*`, { [`s3:${KEY_HEADER}`]: key }),
        useOf(key, 'GenerateDataKey', `${bucketArn}/*`),
      ],
      send: (client) => rekey(client, bucket, { 'key-id': key }),
    };
  }),
  row('s3:RekeyObjects', 'that moves a locked version to another key', async (site) => {
    const [{ key, bucket, bucketArn, arn }, next] = [
      await newEncrypted(site, RETAINED, LOCKABLE),
      await site.newKey(),
    ];
    return {
      needs: [
        ...toList(bucketArn),
        ...['RekeyObjects', 'GetObjectVersion', 'DeleteObjectVersion', 'BypassGovernanceRetention'].map(
          (name) => allow(`s3:${name}`, arn),
        ),
        allow('s3:PutObject', arn, { [`s3:${KEY_HEADER}`]: next }),
        allow('s3:PutEncryptionConfiguration', bucketArn),
        useOf(key, 'Decrypt', arn),
        useOf(next, 'GenerateDataKey', arn),
      ],
      send: (client) => rekey(client, bucket, { 'key-id': next, prefix: 'a' }),
      isDenied: leavesSomething,
    };
  }),
  row('s3:RekeyObjects', 'that moves an unversioned object to another key', async (site) => {
    const [{ key, bucket, bucketArn, arn }, next] = [await newEncrypted(site), await site.newKey()];
    return {
      needs: [
        ...toList(bucketArn),
        ...['RekeyObjects', 'GetObject', 'DeleteObject', 'PutObject'].map((name) => allow(`s3:${name}`, arn)),
        allow('s3:PutEncryptionConfiguration', bucketArn),
        useOf(key, 'Decrypt', arn),
        useOf(next, 'GenerateDataKey', arn),
      ],
      send: (client) => rekey(client, bucket, { 'key-id': next, prefix: 'a' }),
      isDenied: leavesSomething,
    };
  }),
  row('s3:RekeyObjects', 'that moves an object to SSE-S3', async (site) => {
    const { key, bucket, bucketArn, arn } = await newEncrypted(site);
    return {
      needs: [
        ...toList(bucketArn),
        ...['RekeyObjects', 'GetObject', 'DeleteObject'].map((name) => allow(`s3:${name}`, arn)),
        allow('s3:PutObject', arn, { 's3:x-amz-server-side-encryption': 'AES256' }),
        allow('s3:PutEncryptionConfiguration', bucketArn),
        useOf(key, 'Decrypt', arn),
      ],
      send: (client) => rekey(client, bucket, { 'key-id': 'AES256', prefix: 'a' }),
      isDenied: leavesSomething,
    };
  }),
  row('s3:RekeyObjects', 'that moves an upload to another key', async (site) => {
    const [key, next, name] = [await site.newKey(), await site.newKey(), await newName(site)];
    await newUpload(site, name, under(key));
    const { bucket, bucketArn, arn } = name;
    return {
      needs: [
        ...toList(bucketArn),
        ...['RekeyObjects', 'GetObject', 'DeleteObject', 'AbortMultipartUpload', 'PutObject'].map((action) =>
          allow(`s3:${action}`, arn),
        ),
        allow('s3:PutEncryptionConfiguration', bucketArn),
        useOf(key, 'Decrypt', arn),
        useOf(next, 'GenerateDataKey', arn),
      ],
      send: (client) => rekey(client, bucket, { 'key-id': next, prefix: 'a' }),
      isDenied: leavesSomething,
    };
  }),
];
