import { sourceHeaders } from '@lockholm/base/aws/migration';
import { ServiceError } from '@lockholm/base/errors';
import { assertDefined } from '@lockholm/base/ids';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { invalidArgument } from '../errors.ts';
import {
  conditionActions,
  deleteConditionHeaders,
  deleteConditions,
  isConditional,
} from '../model/conditions.ts';
import { BYPASS_ACTION, bypassHeaders, checkBypassable, wantsBypass } from '../model/lock.ts';
import {
  requestedSourceVersion,
  type SourceVersion,
  sourceVersionAudit,
  sourceVersionHeaders,
} from '../model/migration/source-version.ts';
import { copyMarker, type Removal, removeCopy, removeObjects } from '../model/objects/remove.ts';
import { operation } from '../operation.ts';
import { requestedVersion } from './shared/object-read.ts';

interface Input extends Omit<Removal, 'key' | 'bypasses'> {
  readonly head: HttpHead;
  /** Set if a migration is repeating a deletion that happened in the service that it copies from. */
  readonly sourceVersion: SourceVersion | undefined;
}

/** S3 API reference, "DeleteObject". An unconditional delete succeeds even if the object does not exist. */
export const deleteObject = operation<Input>('DeleteObject', {
  method: 'DELETE',
  on: 'object',
  versionAction: 's3:DeleteObjectVersion',
  readOnly: false,
  headers: { ...deleteConditionHeaders, ...bypassHeaders, ...sourceVersionHeaders },
  query: ['versionId'],
  decode: (request) => ({
    ...deleteConditions(request.head),
    version: requestedVersion(request),
    head: request.head,
    sourceVersion: requestedSourceVersion(request.head),
  }),
  alsoNeeds: (removal) => conditionActions(removal, removal.version),
  audit: ({ sourceVersion }) => sourceVersionAudit(sourceVersion),
  async run({ head, sourceVersion, ...removal }, { bucket: found, key, may }, call, s3) {
    const bucket = assertDefined(found, 'bucket');
    checkBypassable(head, bucket.value.lock);
    const addsMarker = removal.version === undefined && bucket.value.versioning !== undefined;
    const deletesCopy = removal.version !== undefined && !sourceVersion?.retrieved;
    if (sourceVersion && (!(addsMarker || deletesCopy) || isConditional(removal))) {
      const message =
        'Only an unconditional request that adds a delete marker or deletes a copied version can state its source.';
      throw invalidArgument(message, sourceHeaders.source, sourceVersion.source);
    }
    const bypasses = wantsBypass(head) && (await may(BYPASS_ACTION));
    const [removed = {}] =
      sourceVersion === undefined
        ? await removeObjects(bucket, [{ ...removal, key, bypasses }], call, s3)
        : removal.version === undefined
          ? [await copyMarker(bucket, key, sourceVersion, call, s3)]
          : [await removeCopy(bucket, { key, version: removal.version }, sourceVersion, call, s3)];
    if (removed instanceof ServiceError) throw removed;
    const version = removed.version ?? removed.marker;
    return {
      status: 204,
      headers: [
        ...(removed.marker === undefined ? [] : ['x-amz-delete-marker', 'true']),
        ...(version === undefined ? [] : ['x-amz-version-id', version]),
      ],
    };
  },
});
