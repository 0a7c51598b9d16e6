import { assertDefined } from '../../../../base/ids.ts';
import type { HttpHead } from '../../../../base/net/http-head.ts';
import { parseXml } from '../../../platform/api/rest-xml/xml.ts';
import { checkDocument, checksumHeaders } from '../model/body-checksums.ts';
import { objectTagLimit, parseTagging, type Tags } from '../model/tags.ts';
import { changeMetadata } from '../model/versions/change-metadata.ts';
import { operation } from '../operation.ts';
import { requestedVersion, versionReply } from './shared/object-read.ts';

interface Input {
  readonly head: HttpHead;
  readonly body: Buffer;
  readonly version: string | undefined;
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
  headers: checksumHeaders,
  query: ['versionId'],
  decode: (request) => ({
    head: request.head,
    body: request.body,
    version: requestedVersion(request),
    tags: parseTagging(parseXml(request.body, 'Tagging'), objectTagLimit),
  }),
  tags: ({ tags }) => tags,
  async run({ head, body, version, tags }, target, call, s3) {
    checkDocument(head, body, 'required');
    const bucket = assertDefined(target.bucket, 'bucket');
    const row = await changeMetadata(bucket, { key: target.key, version }, { tags }, call, s3);
    return { headers: versionReply(bucket, row) };
  },
});
