import { assertDefined, parseKmsArn } from '@lockholm/base/ids';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { malformedXml, parseXml } from '@lockholm/platform/api/rest-xml/xml';
import type { S3 } from '../dependencies.ts';
import { accessDenied, invalidRequest } from '../errors.ts';
import { checkDocument, checksumHeaders } from '../model/body-checksums.ts';
import { inheritKeys, recordMaterial, recordSource } from '../model/earlier-keys.ts';
import { isLocked } from '../model/lock.ts';
import type { ObjectRow, StoredBucket, StoredObject } from '../model/rows.ts';
import { keyGenerationOf, openMetadata, openObjectKey } from '../model/stored-object.ts';
import { changeObject } from '../model/versions/version-change.ts';
import { wrapUnderKms } from '../model/writing/write.ts';
import { operation } from '../operation.ts';
import { requestedVersion } from './shared/object-read.ts';

interface Input {
  readonly head: HttpHead;
  readonly body: Buffer;
  readonly version: string | undefined;
  readonly keyArn: string;
  readonly bucketKey: boolean;
}

const SSE_KMS = 'SSE-KMS';

/**
 * S3 API reference, "UpdateObjectEncryption". It wraps the object's encryption key under another KMS key, and
 * leaves the content untouched.
 */
export const updateObjectEncryption = operation<Input>('UpdateObjectEncryption', {
  method: 'PUT',
  on: 'object',
  marker: ['encryption'],
  readOnly: false,
  body: 'document',
  headers: checksumHeaders,
  query: ['versionId'],
  decode: (request) => ({
    head: request.head,
    body: request.body,
    version: requestedVersion(request),
    ...parseEncryption(request.body),
  }),
  encryption: ({ keyArn }) => ({
    'x-amz-server-side-encryption': 'aws:kms',
    'x-amz-server-side-encryption-aws-kms-key-id': keyArn,
  }),
  audit: ({ keyArn, bucketKey }) => ({
    objectEncryption: { kmsKeyArn: keyArn, bucketKeyEnabled: bucketKey },
  }),
  async run({ head, body, version, keyArn, bucketKey }, { key, bucket: found }, call, s3) {
    checkDocument(head, body, 'required');
    const bucket = assertDefined(found, 'bucket');
    checkOwner(keyArn, bucket);
    const change = async (object: StoredObject): Promise<ObjectRow> => {
      await checkObject(object, s3);
      const described = await openMetadata(bucket, key, object, s3);
      const objectKey = await openObjectKey(bucket, key, described, call, s3);
      try {
        const { context } = described.head;
        const to = { kmsKey: keyArn, bucketKey, context, generation: keyGenerationOf(object.value) };
        const wrap = await wrapUnderKms(objectKey, to, bucket, key, call, s3);
        recordSource(call.record, object.value, bucket);
        recordMaterial(call.record, wrap, bucket, s3.clock.now());
        return {
          ...object.value,
          wrap,
          earlier: inheritKeys('rewrap', object.value, bucket, s3.clock.now()),
        };
      } finally {
        objectKey.erase();
      }
    };
    await changeObject(bucket, { key, version }, change, call, s3);
    return {};
  },
});

function parseEncryption(body: Buffer): Pick<Input, 'keyArn' | 'bucketKey'> {
  const document = parseXml(body, 'ObjectEncryption');
  const asked = document.one(SSE_KMS)?.only('KMSKeyArn', 'BucketKeyEnabled');
  if (asked === undefined)
    throw invalidRequest(
      'Requests that modify an object encryption configuration require a valid new encryption type. Valid values are SSEKMS. Modify the request to specify SSE-KMS for the updated encryption type, and then try again.',
    );
  document.only(SSE_KMS);
  const keyArn = asked.one('KMSKeyArn')?.token;
  if (keyArn === undefined) throw malformedXml();
  if (parseKmsArn(keyArn)?.resource.startsWith('key/') !== true)
    throw invalidRequest(
      "Requests that modify an object's encryption type to SSE-KMS require a valid AWS KMS key Amazon Resource Name (ARN). Confirm that you have a correctly formatted KMS key ARN in your request, and then try again.",
    );
  const bucketKey = asked.one('BucketKeyEnabled')?.token ?? 'false';
  if (bucketKey !== 'true' && bucketKey !== 'false')
    throw invalidRequest(
      "The BucketKeyEnabled value isn't valid. Valid values are true or false. Modify the request to specify a valid value, and then try again.",
    );
  return { keyArn, bucketKey: bucketKey === 'true' };
}

function checkOwner(keyArn: string, { value }: StoredBucket): void {
  if (parseKmsArn(keyArn)?.account === value.account) return;
  throw accessDenied(
    'The AWS KMS key in the request must be owned by the same account as the bucket. Modify the request to specify a KMS key from the same account, and then try again.',
  );
}

/**
 * Refuses SSE-C, DSSE-KMS and locked objects. Without the lock check, an attacker could destroy a locked
 * object by moving it to another KMS key and deleting that key.
 */
async function checkObject({ value }: StoredObject, s3: S3): Promise<void> {
  const { wrap } = value;
  if (wrap.by === 'customer' || (wrap.by === 'kms' && wrap.outer !== undefined))
    throw invalidRequest(
      "The UpdateObjectEncryption operation doesn't support source objects with the encryption type DSSE-KMS or SSE-C. Only source objects encrypted with SSE-S3 or SSE-KMS are supported.",
    );
  if (await isLocked(value, false, s3))
    throw accessDenied(
      "The encryption type for the specified object can't be updated because that object is protected by S3 Object Lock. If the object has a governance-mode retention period or a legal hold, you must first remove the Object Lock status on the object before you issue your UpdateObjectEncryption request. You can't use the UpdateObjectEncryption operation with objects that have an Object Lock compliance mode retention period applied to them.",
    );
}
