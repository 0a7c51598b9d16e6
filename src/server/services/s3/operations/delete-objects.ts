import { ServiceError } from '../../../../base/errors.ts';
import { assertDefined } from '../../../../base/ids.ts';
import type { HttpHead } from '../../../../base/net/http-head.ts';
import {
  malformedXml,
  parseLongXml,
  type XmlElement,
  type XmlNode,
} from '../../../platform/api/rest-xml/xml.ts';
import { accessDenied, noSuchVersion } from '../errors.ts';
import { checkDocument, checksumHeaders } from '../model/body-checksums.ts';
import { conditionActions, parseSize, parseTime } from '../model/conditions.ts';
import { BYPASS_ACTION, bypassHeaders, checkBypassable, wantsBypass } from '../model/lock.ts';
import { checkKey } from '../model/names.ts';
import { type Removal, removeObjects } from '../model/objects/remove.ts';
import { isVersionId } from '../model/versions/version-rows.ts';
import { operation } from '../operation.ts';

interface Input {
  readonly head: HttpHead;
  readonly body: Buffer;
  readonly removals: readonly Removal[];
  readonly quiet: boolean;
}
const MAX_OBJECTS = 1000;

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
    const asked: Removal[] = [];
    for (const removal of removals) {
      await call.budget.nextItem();
      for (const action of conditionActions(removal, removal.version))
        if (!refused.has(removal) && !(await may(action, removal)))
          refused.set(removal, accessDenied('Access Denied'));
      if (refused.has(removal)) continue;
      const { key, version } = removal;
      if (version !== undefined && !isVersionId(version)) malformed.set(removal, noSuchVersion(key, version));
      else
        asked.push(wantsBypass(head) ? { ...removal, bypasses: await may(BYPASS_ACTION, removal) } : removal);
    }
    // The call succeeds even if every object is denied, so record the denials in the audit event explicitly.
    const [first] = refused.keys();
    if (first) call.record.additionalEventData = { refused: { count: refused.size, firstKey: first.key } };
    const allowed = removals.filter((removal) => !refused.has(removal) && !malformed.has(removal));
    const removed = await removeObjects(assertDefined(bucket, 'bucket'), asked, call, s3);
    const outcomes = new Map(allowed.map((removal, i) => [removal, removed[i]]));
    const deleted: XmlElement[] = [];
    const failed: XmlElement[] = [];
    for (const removal of removals) {
      const { key: Key, version } = removal;
      const named = { Key, ...(version !== undefined && { VersionId: version }) };
      const outcome = refused.get(removal) ?? malformed.get(removal) ?? outcomes.get(removal);
      if (outcome instanceof ServiceError)
        failed.push({ ...named, Code: outcome.code, Message: outcome.wireMessage ?? outcome.code });
      else
        deleted.push({
          ...named,
          ...(outcome?.marker && { DeleteMarker: 'true', DeleteMarkerVersionId: outcome.marker }),
        });
    }
    return { xml: ['DeleteResult', { ...(!quiet && { Deleted: deleted }), Error: failed }] };
  },
});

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
