/**
 * The operations that read an object's annotations. Lockholm stores no annotations, so they respond as AWS
 * does for an object that has none. The AWS CLI lists annotations when it copies all properties of an object.
 */
import { assertDefined } from '@lockholm/base/ids';
import { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import { requireObject } from '../model/stored-object.ts';
import { versionIdOf } from '../model/versions/version-rows.ts';
import { operation } from '../operation.ts';
import { requestedVersion } from './shared/object-read.ts';

const read = {
  method: 'GET',
  on: 'object',
  marker: ['annotation'],
  readOnly: true,
  decode: requestedVersion,
} as const;

/** S3 API reference, "GetObjectAnnotation". */
export const getObjectAnnotation = operation<string | undefined>('GetObjectAnnotation', {
  ...read,
  requires: 'annotationName',
  versionAction: 's3:GetObjectVersionAnnotation',
  query: ['annotationName', 'versionId'],
  async run(version, { bucket, key }, _, s3) {
    await requireObject(assertDefined(bucket, 'bucket'), { key, version }, s3);
    throw new RestXmlError(404, 'NoSuchAnnotation', 'The specified annotation does not exist.');
  },
});

/** S3 API reference, "ListObjectAnnotations". */
export const listObjectAnnotations = operation<string | undefined>('ListObjectAnnotations', {
  ...read,
  versionAction: 's3:ListObjectVersionAnnotations',
  query: ['annotation-prefix', 'continuation-token', 'max-annotation-results', 'versionId'],
  async run(version, target, _, s3) {
    const bucket = assertDefined(target.bucket, 'bucket');
    const { value } = await requireObject(bucket, { key: target.key, version }, s3);
    return {
      headers: bucket.value.versioning === undefined ? [] : ['x-amz-object-version-id', versionIdOf(value)],
      xml: [
        'ListObjectAnnotationsOutput',
        { Annotations: {}, Bucket: bucket.id, Key: target.key, AnnotationCount: '0' },
      ],
    };
  },
});
