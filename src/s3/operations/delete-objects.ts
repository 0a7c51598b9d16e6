import { ServiceError } from '@lockholm/base/errors';
import { assertDefined } from '@lockholm/base/ids';
import type { HttpHead } from '@lockholm/base/net/http-head';
import {
  malformedXml,
  parseLongXml,
  type XmlElement,
  type XmlNode,
} from '@lockholm/platform/api/rest-xml/xml';
import { accessDenied, noSuchVersion } from '../errors.ts';
import { checkDocument, checksumHeaders } from '../model/body-checksums.ts';
import { conditionActions, parseSize, parseTime } from '../model/conditions.ts';
import { BYPASS_ACTION, bypassHeaders, checkBypassable, wantsBypass } from '../model/lock.ts';
import { checkKey, type ObjectName } from '../model/names.ts';
import { type FailedObject, recordFailedObjects } from '../model/objects/failed-objects.ts';
import { type Removal, type RemovalOutcome, removeObjects } from '../model/objects/remove.ts';
import { isVersionId } from '../model/versions/version-rows.ts';
import { operation } from '../operation.ts';

interface Input {
  readonly head: HttpHead;
  readonly body: Buffer;
  readonly removals: readonly Removal[];
  readonly quiet: boolean;
}
const MAX_OBJECTS = 1000;
/**
 * Limits the names in the event of a call for which every object was denied. Otherwise a caller without any
 * permission could write a megabyte to the audit log with each call.
 */
const MAX_DENIED_BYTES = 4096;

/** S3 API reference, "DeleteObjects". All deletions are committed together. */
export const deleteObjects = operation<Input>('DeleteObjects', {
  method: 'POST',
  on: 'bucket',
  marker: ['delete'],
  action: 's3:DeleteObject',
  versionAction: 's3:DeleteObjectVersion',
  readOnly: false,
  body: 'document',
  // This fits 1,000 keys of 1,024 bytes. The limit is tight because the body is read before the signature is
  // checked.
  bodyLimit: 1.25 * 1024 ** 2,
  headers: { ...checksumHeaders, ...bypassHeaders },
  async decode({ head, body }) {
    const document = (await parseLongXml(body, 'Delete')).only('Object', 'Quiet');
    const objects = document.all('Object');
    if (objects.length === 0 || objects.length > MAX_OBJECTS) throw malformedXml();
    const removals = objects.map(removalOf);
    return { head, body, removals, quiet: document.one('Quiet')?.token === 'true' };
  },
  objects: ({ removals }) => removals,
  audit: ({ removals }) => ({ delete: { keys: removals.length } }),
  async run({ head, body, removals, quiet }, { bucket, refused: undeletable, may }, call, s3) {
    checkDocument(head, body, 'required');
    checkBypassable(head, bucket?.value.lock);
    const refused = new Map(undeletable);
    const malformed = new Map<Removal, ServiceError>();
    const accepted: Removal[] = [];
    for (const removal of removals) {
      await call.budget.nextItem();
      for (const action of conditionActions(removal, removal.version))
        if (!refused.has(removal) && !(await may(action, removal, 'required')))
          refused.set(removal, accessDenied('Access Denied'));
      if (refused.has(removal)) continue;
      const { key, version } = removal;
      if (version !== undefined && !isVersionId(version)) malformed.set(removal, noSuchVersion(key, version));
      else if (wantsBypass(head)) accepted.push({ ...removal, bypasses: await may(BYPASS_ACTION, removal) });
      else accepted.push(removal);
    }
    const merge = (attempted: readonly RemovalOutcome[]) =>
      mergeOutcomes(removals, refused, malformed, attempted);
    const maxBytes = refused.size === removals.length ? MAX_DENIED_BYTES : undefined;
    const removed = await removeObjects(assertDefined(bucket, 'bucket'), accepted, call, s3, (attempted) =>
      recordFailedObjects(call, failuresOf(removals, merge(attempted)), removals.length, maxBytes),
    );
    return { xml: ['DeleteResult', deleteResult(removals, merge(removed), quiet)] };
  },
});

/** The objects whose removal was not attempted, each with its error. */
type Rejections = ReadonlyMap<ObjectName, ServiceError>;

function failuresOf(
  removals: readonly Removal[],
  outcomes: readonly (RemovalOutcome | undefined)[],
): readonly FailedObject[] {
  return removals.flatMap(({ key, version }, i) => {
    const outcome = outcomes[i];
    // A malformed version id can have any length, so it is left out.
    const versionId = version !== undefined && isVersionId(version) ? version : undefined;
    return outcome instanceof ServiceError ? { key, versionId, errorCode: outcome.code } : [];
  });
}

/** Returns the outcome of each removal, in order. `attempted` has those of the accepted removals. */
function mergeOutcomes(
  removals: readonly Removal[],
  refused: Rejections,
  malformed: Rejections,
  attempted: readonly RemovalOutcome[],
) {
  const remaining = attempted.values();
  return removals.map((removal) => refused.get(removal) ?? malformed.get(removal) ?? remaining.next().value);
}

/** Builds the response document. In quiet mode, it lists only the errors. */
function deleteResult(
  removals: readonly Removal[],
  outcomes: readonly (RemovalOutcome | undefined)[],
  isQuiet: boolean,
): XmlElement {
  const deleted: XmlElement[] = [];
  const failed: XmlElement[] = [];
  for (const [i, { key, version }] of removals.entries()) {
    const name: XmlElement = version === undefined ? { Key: key } : { Key: key, VersionId: version };
    const outcome = outcomes[i];
    if (outcome instanceof ServiceError)
      failed.push({ ...name, Code: outcome.code, Message: outcome.wireMessage ?? outcome.code });
    else if (outcome?.marker)
      deleted.push({ ...name, DeleteMarker: 'true', DeleteMarkerVersionId: outcome.marker });
    else deleted.push(name);
  }
  return isQuiet ? { Error: failed } : { Deleted: deleted, Error: failed };
}

function removalOf(object: XmlNode): Removal {
  object.only('Key', 'VersionId', 'ETag', 'LastModifiedTime', 'Size');
  const key = object.one('Key')?.text ?? '';
  if (key === '') throw malformedXml();
  checkKey(key);
  const version = object.one('VersionId')?.token ?? '';
  return {
    key,
    version: version === '' ? undefined : version,
    ifMatch: object.one('ETag')?.token,
    modified: parseTime(object.one('LastModifiedTime')?.token, 'LastModifiedTime'),
    size: parseSize(object.one('Size')?.token, 'Size'),
  };
}
