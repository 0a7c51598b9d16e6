/**
 * Removes from audit events the details that only the operator may see, such as other accounts' resources.
 * Search filters MUST run on this view, or a tenant could infer the hidden details from which events match.
 */

import { ACCOUNT_DIGEST, isDigest } from '@lockholm/audit-verifier/log/account-digest';
import { isOwnEvent, type ParsedEvent, parseEvent } from '@lockholm/audit-verifier/log/entry';
import type { LogEntry } from '@lockholm/base/aws/shapes/lockholm';
import { accountInArn } from '@lockholm/base/ids';
import { type JsonObject, withoutUndefined } from '@lockholm/base/text/json';
import type { JournalEntry } from '@lockholm/platform/audit/contract';

/** Returns an event as its account may see it, or undefined if it is hidden. */
export function tenantView(event: ParsedEvent): ParsedEvent | undefined {
  const { type, name, errorCode, shared } = event.envelope;
  // Hide digests, the periodic hashes of an account's events. They serve only verification, and would add an
  // event to every minute of a search.
  if (name === ACCOUNT_DIGEST && type === 'LockholmEvent') return undefined;
  if (name === 'CallsThrottled') return withoutThrottledResources(event);
  // One action of the operator can concern several accounts, and each account has a copy of the whole event.
  if (type === 'LockholmEvent') return withoutForeignResources(event, undefined);
  // Hide other accounts' resources in a refused call, which would reveal that a key or role exists, and which
  // key an alias names. `shared` is set only if the call was authorized, and so was also logged for the
  // resource's owner.
  if (errorCode !== undefined && shared === undefined)
    return withoutForeignResources(event, event.body?.requestParameters);
  return event;
}

/**
 * Returns the hashed bytes of a digest, or of an entry that digests cover. An entry has an envelope (its
 * summary) and a body. The body is left out if the tenant may not see all of it.
 */
export function hashedView(entry: JournalEntry): LogEntry {
  const own = isOwnEvent(entry) && !isDigest(entry) ? parseEvent(entry) : undefined;
  const isShown = entry.body.length > 0 && (own === undefined || tenantView(own) === own);
  return {
    Index: entry.index,
    Envelope: Buffer.from(entry.envelope).toString(),
    ...(isShown && { Body: Buffer.from(entry.body).toString('base64') }),
  };
}

function withoutForeignResources(event: ParsedEvent, requestParameters: JsonObject | undefined): ParsedEvent {
  const all = event.body?.resources ?? event.envelope.resources;
  const resources = all.filter((arn) => ['', 'aws', event.envelope.account].includes(accountInArn(arn)));
  if (resources.length === all.length) return event;
  const envelope = { ...event.envelope, resources };
  if (event.body === undefined) return { envelope, body: undefined };
  const { requestParameters: _, responseElements: __, ...rest } = event.body;
  return { envelope, body: { ...rest, resources, ...(requestParameters && { requestParameters }) } };
}

/**
 * Removes the resources from a summary of throttled calls, because it does not record which calls were
 * authorized.
 */
function withoutThrottledResources({ envelope, body }: ParsedEvent): ParsedEvent {
  const data = body?.additionalEventData;
  if (body === undefined || !Array.isArray(data?.groups)) return { envelope, body };
  const groups = data.groups.map((group: JsonObject) => withoutUndefined({ ...group, resource: undefined }));
  return { envelope, body: { ...body, additionalEventData: { ...data, groups } } };
}
