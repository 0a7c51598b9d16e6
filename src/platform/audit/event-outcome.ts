/**
 * Derives what a call did from its audit event, where `errorCode` alone does not tell: for a dry run, and for
 * a call on several *items* (objects or resources), each of which can fail by itself. See
 * docs/internals/formats/audit-log.md#calls-that-fail-in-part.
 *
 * Such a call has no `errorCode`, because it may have changed something, and readers that look for changes
 * skip events with one. Its outcome is derived when it is read, so it is also known for older events.
 */

import type { ParsedEvent } from '@lockholm/audit-verifier/log/entry';
import { isDenialCode, isPassedDryRun } from '@lockholm/base/aws/event-result';
import type { EventItem, ItemOutcome } from '@lockholm/base/aws/shapes/lockholm';

/** The events that name a bucket as their resource, and list its objects in their details. */
export const LISTS_OBJECTS: readonly string[] = [
  'DeleteObjects',
  'RekeyObjects',
  'ExpireObjects',
  'AbortMultipartUpload',
];
const TAGS_RESOURCES = ['TagResources', 'UntagResources'];
/** The events that can report a failure without an `errorCode`. */
export const FAILS_IN_PART: readonly string[] = [
  'DeleteObjects',
  'RekeyObjects',
  'RemovePerson',
  ...TAGS_RESOURCES,
];

/** Selects objects by their ARN. */
export type ObjectTest = (arn: string) => boolean;

export interface Items {
  /** The items that the event names, with the failed ones first. */
  readonly named: readonly EventItem[];
  /** These counts include the items that the event does not name. `failed` includes `denied`. */
  readonly total: number;
  readonly failed: number;
  readonly denied: number;
}

interface ObjectDetails {
  readonly objects?: readonly { readonly key: string }[];
  readonly failedObjects?: readonly { readonly key: string; readonly errorCode: string }[];
  readonly failed?: { readonly count: number; readonly of: number };
  readonly refused?: { readonly count: number; readonly firstKey: string };
  readonly part?: number;
}

interface TaggingDetails {
  readonly requestParameters?: { readonly resourceARNList?: readonly string[] };
  readonly responseElements?: {
    readonly failedResourcesMap?: Record<string, { readonly errorCode: string }>;
  };
}

/** Stands for an error that the event does not record. */
const UNKNOWN_ERROR = 'Failed';

export function isDryRun({ envelope, body }: ParsedEvent): boolean {
  const input = body?.requestParameters;
  if (envelope.name === 'RekeyObjects') return input?.estimate === true;
  return input?.dryRun === true || isPassedDryRun(envelope.errorCode);
}

/**
 * Returns the items of an event, or undefined if it is not of a kind that has any. With `isWanted`, it
 * returns only the objects that pass that test, unless the bucket itself does.
 */
export function itemsOf(event: ParsedEvent, isWanted?: ObjectTest): Items | undefined {
  const { name, errorCode } = event.envelope;
  if (LISTS_OBJECTS.includes(name)) return objectsOf(event, isWanted);
  return errorCode === undefined && TAGS_RESOURCES.includes(name) ? taggedResourcesOf(event) : undefined;
}

/** Returns how a call without an `errorCode` has failed, or undefined if it has not. */
export function itemOutcomeOf(event: ParsedEvent, isWanted?: ObjectTest): ItemOutcome | undefined {
  const { name, errorCode } = event.envelope;
  if (errorCode !== undefined || !FAILS_IN_PART.includes(name)) return undefined;
  const stoppedBy = event.body?.additionalEventData?.stoppedBy;
  if (typeof stoppedBy === 'string') return isDenialCode(stoppedBy) ? 'partly-denied' : 'partly-failed';
  const items = itemsOf(event, isWanted);
  if (items === undefined || items.failed === 0) return undefined;
  if (items.denied >= items.total) return 'denied';
  if (items.denied > 0) return 'partly-denied';
  return items.failed >= items.total ? 'failed' : 'partly-failed';
}

/** Whether a call failed, wholly or in part. A dry run has failed only if the real call would have. */
export function hasFailed(event: ParsedEvent, isWanted?: ObjectTest): boolean {
  const { errorCode } = event.envelope;
  return errorCode === undefined ? itemOutcomeOf(event, isWanted) !== undefined : !isPassedDryRun(errorCode);
}

function objectsOf({ body }: ParsedEvent, isWanted: ObjectTest | undefined): Items | undefined {
  const bucket = body?.resources?.[0];
  const details: ObjectDetails = body?.additionalEventData ?? {};
  if (bucket === undefined || bucket.includes('/')) return undefined;
  const { objects = [], failedObjects = firstRefused(details), failed, refused } = details;
  const named = [
    ...failedObjects.map(({ key, errorCode }) => ({ Arn: `${bucket}/${key}`, ErrorCode: errorCode })),
    ...objects.map(({ key }) => ({ Arn: `${bucket}/${key}` })),
  ];
  if (isWanted !== undefined && !isWanted(bucket)) return count(named.filter(({ Arn }) => isWanted(Arn)));
  const requested = (body?.requestParameters?.delete as { readonly keys?: number } | undefined)?.keys;
  const denied = refused?.count ?? 0;
  return { named, total: failed?.of ?? requested ?? named.length, failed: failed?.count ?? denied, denied };
}

/** Up to 0.10.0, an event named only the first denied object, and repeated it in each of its parts. */
const firstRefused = ({ refused, failed, part = 1 }: ObjectDetails) =>
  refused === undefined || failed !== undefined || part > 1
    ? []
    : [{ key: refused.firstKey, errorCode: 'AccessDenied' }];

/** The event's resources are those that were changed, so the others of the request have failed. */
function taggedResourcesOf({ envelope, body }: ParsedEvent): Items {
  const { requestParameters, responseElements } = (body ?? {}) as TaggingDetails;
  const changed = body?.resources ?? envelope.resources;
  const errors = new Map(Object.entries(responseElements?.failedResourcesMap ?? {}));
  const failed = [...new Set(requestParameters?.resourceARNList)]
    .filter((arn) => !changed.includes(arn))
    .map((Arn) => ({ Arn, ErrorCode: errors.get(Arn)?.errorCode ?? UNKNOWN_ERROR }));
  return count([...failed, ...changed.map((Arn) => ({ Arn }))]);
}

const count = (named: readonly EventItem[]): Items => ({
  named,
  total: named.length,
  failed: named.filter(({ ErrorCode }) => ErrorCode !== undefined).length,
  denied: named.filter(({ ErrorCode }) => isDenialCode(ErrorCode)).length,
});
