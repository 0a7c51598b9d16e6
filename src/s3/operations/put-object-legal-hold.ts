import { assertDefined } from '@lockholm/base/ids';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { malformedXml, parseXml } from '@lockholm/platform/api/rest-xml/xml';
import { checkDocument, checksumHeaders } from '../model/body-checksums.ts';
import { lockAuditFields, missingLockConfiguration } from '../model/lock.ts';
import { requireCopy } from '../model/migration/copy-marks.ts';
import {
  requestedSourceVersion,
  type SourceVersion,
  sourceVersionHeaders,
} from '../model/migration/source-version.ts';
import { changeObject } from '../model/versions/version-change.ts';
import { versionIdOf } from '../model/versions/version-rows.ts';
import { operation } from '../operation.ts';
import { requestedVersion } from './shared/object-read.ts';

interface Input {
  readonly head: HttpHead;
  readonly body: Buffer;
  readonly version: string | undefined;
  /** Set if a migration changes its copy of this version of the source. */
  readonly sourceVersion: SourceVersion | undefined;
  readonly hold: boolean;
}

/** S3 API reference, "PutObjectLegalHold". */
export const putObjectLegalHold = operation<Input>('PutObjectLegalHold', {
  method: 'PUT',
  on: 'object',
  marker: ['legal-hold'],
  readOnly: false,
  body: 'document',
  headers: { ...checksumHeaders, ...sourceVersionHeaders },
  query: ['versionId'],
  decode(request) {
    const { head, body } = request;
    const status = parseXml(body, 'LegalHold').only('Status').one('Status')?.token;
    if (status !== 'ON' && status !== 'OFF') throw malformedXml();
    const sourceVersion = requestedSourceVersion(head);
    return { head, body, version: requestedVersion(request), sourceVersion, hold: status === 'ON' };
  },
  lock: ({ hold }) => ({ hold }),
  async run({ head, body, version, sourceVersion, hold }, { key, bucket: found }, call, s3) {
    checkDocument(head, body, 'required');
    const bucket = assertDefined(found, 'bucket');
    if (bucket.value.lock === undefined) throw missingLockConfiguration();
    const name = { key, version, check: requireCopy(sourceVersion, bucket, key, s3.rows) };
    await changeObject(
      bucket,
      name,
      async ({ value }) => {
        const lock = { ...value.lock, hold };
        call.record.additionalEventData = {
          versionId: versionIdOf(value),
          // The unique id of the content. It identifies the version even if the version id `null` is reused.
          generation: value.generation,
          objectLock: lockAuditFields(lock),
        };
        return { ...value, lock };
      },
      call,
      s3,
    );
    return {};
  },
});
