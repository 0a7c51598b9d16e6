import { assertDefined } from '@lockholm/base/ids';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { malformedXml, parseXml } from '@lockholm/platform/api/rest-xml/xml';
import { checkDocument, checksumHeaders } from '../model/body-checksums.ts';
import {
  BYPASS_ACTION,
  bypassHeaders,
  checkFuture,
  checkRetention,
  lockAuditFields,
  missingLockConfiguration,
  parseDate,
  parseMode,
  wantsBypass,
} from '../model/lock.ts';
import { requireCopy } from '../model/migration/copy-marks.ts';
import {
  requestedSourceVersion,
  type SourceVersion,
  sourceVersionHeaders,
} from '../model/migration/source-version.ts';
import type { Retention } from '../model/rows.ts';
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
  /** Undefined removes the retention. */
  readonly retention: Retention | undefined;
}

/** S3 API reference, "PutObjectRetention". */
export const putObjectRetention = operation<Input>('PutObjectRetention', {
  method: 'PUT',
  on: 'object',
  marker: ['retention'],
  readOnly: false,
  body: 'document',
  headers: { ...checksumHeaders, ...bypassHeaders, ...sourceVersionHeaders },
  query: ['versionId'],
  decode: (request) => ({
    head: request.head,
    body: request.body,
    version: requestedVersion(request),
    sourceVersion: requestedSourceVersion(request.head),
    retention: parseRetention(request.body),
  }),
  lock: ({ retention }) => ({ ...(retention && { retention }) }),
  async run({ head, body, version, sourceVersion, retention }, { key, bucket: found, may }, call, s3) {
    checkDocument(head, body, 'required');
    const bucket = assertDefined(found, 'bucket');
    if (bucket.value.lock === undefined) throw missingLockConfiguration();
    if (retention !== undefined) checkFuture(retention, call.time);
    const bypass = async (): Promise<boolean> => wantsBypass(head) && (await may(BYPASS_ACTION));
    const change = async ({ value }: Parameters<Parameters<typeof changeObject>[2]>[0]) => {
      await checkRetention(value, retention, bypass, s3);
      const { retention: _, ...hold } = value.lock ?? {};
      const lock = { ...hold, ...(retention && { retention }) };
      call.record.additionalEventData = {
        versionId: versionIdOf(value),
        // The unique id of the content. It identifies the version even if the version id `null` is reused.
        generation: value.generation,
        objectLock: lockAuditFields(lock),
      };
      return { ...value, lock };
    };
    const check = requireCopy(sourceVersion, bucket, key, s3.rows);
    await changeObject(bucket, { key, version, check }, change, call, s3);
    return {};
  },
});

function parseRetention(body: Buffer): Retention | undefined {
  const document = parseXml(body, 'Retention').only('Mode', 'RetainUntilDate');
  const mode = document.one('Mode')?.token;
  const until = document.one('RetainUntilDate')?.token;
  if (mode === undefined && until === undefined) return undefined;
  const known = parseMode(mode);
  if (known === undefined || until === undefined) throw malformedXml();
  return { mode: known, until: parseDate(until, 'RetainUntilDate') };
}
