import { ServiceError } from '../../../core/errors.ts';
import { assertDefined } from '../../../core/ids.ts';
import { conditionActions, deleteConditionHeaders, deleteConditions } from '../model/conditions.ts';
import { BYPASS_ACTION, bypassHeaders, wantsBypass } from '../model/lock.ts';
import { type Removal, removeObjects } from '../model/versions/remove.ts';
import { operation } from '../operation.ts';
import { requestedVersion } from './shared/object-read.ts';

/** S3 API reference, "DeleteObject". An unconditional delete succeeds even if the object does not exist. */
export const deleteObject = operation<Omit<Removal, 'key'>>('DeleteObject', {
  method: 'DELETE',
  on: 'object',
  versionAction: 's3:DeleteObjectVersion',
  readOnly: false,
  headers: { ...deleteConditionHeaders, ...bypassHeaders },
  query: ['versionId'],
  decode: (request) => ({
    ...deleteConditions(request.head),
    version: requestedVersion(request),
    bypasses: wantsBypass(request.head),
  }),
  alsoNeeds: (removal) => conditionActions(removal, removal.version),
  async run(removal, { bucket, key, may }, call, s3) {
    const bypasses = removal.bypasses === true && (await may(BYPASS_ACTION));
    const [removed = {}] = await removeObjects(
      assertDefined(bucket, 'bucket'),
      [{ ...removal, key, bypasses }],
      call,
      s3,
    );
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
