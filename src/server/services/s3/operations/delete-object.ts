import { ServiceError } from '../../../../base/errors.ts';
import { assertDefined } from '../../../../base/ids.ts';
import type { HttpHead } from '../../../../base/net/http-head.ts';
import { conditionActions, deleteConditionHeaders, deleteConditions } from '../model/conditions.ts';
import { BYPASS_ACTION, bypassHeaders, checkBypassable, wantsBypass } from '../model/lock.ts';
import { type Removal, removeObjects } from '../model/versions/remove.ts';
import { operation } from '../operation.ts';
import { requestedVersion } from './shared/object-read.ts';

interface Input extends Omit<Removal, 'key' | 'bypasses'> {
  readonly head: HttpHead;
}

/** S3 API reference, "DeleteObject". An unconditional delete succeeds even if the object does not exist. */
export const deleteObject = operation<Input>('DeleteObject', {
  method: 'DELETE',
  on: 'object',
  versionAction: 's3:DeleteObjectVersion',
  readOnly: false,
  headers: { ...deleteConditionHeaders, ...bypassHeaders },
  query: ['versionId'],
  decode: (request) => ({
    ...deleteConditions(request.head),
    version: requestedVersion(request),
    head: request.head,
  }),
  alsoNeeds: (removal) => conditionActions(removal, removal.version),
  async run({ head, ...removal }, { bucket, key, may }, call, s3) {
    checkBypassable(head, bucket?.value.lock);
    const bypasses = wantsBypass(head) && (await may(BYPASS_ACTION));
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
