import { assertDefined } from '@lockholm/base/ids';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { parseXml } from '@lockholm/platform/api/rest-xml/xml';
import { checkDocument, checksumHeaders } from '../model/body-checksums.ts';
import { requireCopy } from '../model/migration/copy-marks.ts';
import {
  requestedSourceVersion,
  type SourceVersion,
  sourceVersionHeaders,
} from '../model/migration/source-version.ts';
import { objectTagLimit, parseTagging, type Tags } from '../model/tags.ts';
import { changeMetadata } from '../model/versions/change-metadata.ts';
import { operation } from '../operation.ts';
import { requestedVersion, versionReply } from './shared/object-read.ts';

interface Input {
  readonly head: HttpHead;
  readonly body: Buffer;
  readonly version: string | undefined;
  /** Set if a migration changes its copy of this version of the source. */
  readonly sourceVersion: SourceVersion | undefined;
  readonly tags: Tags;
}

/** S3 API reference, "PutObjectTagging". */
export const putObjectTagging = operation<Input>('PutObjectTagging', {
  method: 'PUT',
  on: 'object',
  marker: ['tagging'],
  versionAction: 's3:PutObjectVersionTagging',
  readOnly: false,
  body: 'document',
  headers: { ...checksumHeaders, ...sourceVersionHeaders },
  query: ['versionId'],
  decode: (request) => ({
    head: request.head,
    body: request.body,
    version: requestedVersion(request),
    sourceVersion: requestedSourceVersion(request.head),
    tags: parseTagging(parseXml(request.body, 'Tagging'), objectTagLimit),
  }),
  tags: ({ tags }) => tags,
  async run({ head, body, version, sourceVersion, tags }, target, call, s3) {
    checkDocument(head, body, 'required');
    const bucket = assertDefined(target.bucket, 'bucket');
    const check = requireCopy(sourceVersion, bucket, target.key, s3.rows);
    const row = await changeMetadata(bucket, { key: target.key, version, check }, { tags }, call, s3);
    return { headers: versionReply(bucket, row) };
  },
});
