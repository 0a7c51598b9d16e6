/**
 * Evaluates conditional requests, such as If-Match (RFC 9110, section 13), in the order of section 13.2.2.
 */

import type { HttpHead } from '@lockholm/base/net/http-head';
import { invalidArgument, notImplemented, preconditionFailed } from '../errors.ts';
import type { S3Action } from './access-by-action.ts';

/** The properties of an object that conditions test. */
interface State {
  readonly etag: string;
  /** Milliseconds since the epoch. */
  readonly modified: number;
}

/** Whether the comma-separated ETags of a header include `etag` or `*`. */
const listed = (header: string, etag: string): boolean =>
  header.split(',').some((each) => {
    const tag = each.trim().replace(/^W\//, '');
    return tag === '*' || tag === etag || tag === `"${etag}"`;
  });

/** Truncates a time to whole seconds, which is the resolution of Last-Modified. */
const seconds = (ms: number): number => Math.floor(ms / 1000);
const dateOf = (text: string | undefined): number =>
  text === undefined ? Number.NaN : seconds(Date.parse(text));

/**
 * Evaluates the conditions of a read, and returns true if the response is 304 Not Modified. Throws
 * PreconditionFailed, with `prefix` prepended to the name of the header. `now` is in milliseconds since the
 * epoch.
 */
export function notModified(
  head: Pick<HttpHead, 'get'>,
  { etag, modified }: State,
  now: number,
  prefix = '',
): boolean {
  const match = head.get('if-match');
  const noneMatch = head.get('if-none-match');
  if (match !== undefined) {
    if (!listed(match, etag)) throw preconditionFailed(`${prefix}If-Match`);
  } else if (seconds(modified) > dateOf(head.get('if-unmodified-since'))) {
    throw preconditionFailed(`${prefix}If-Unmodified-Since`);
  }
  if (noneMatch !== undefined) return listed(noneMatch, etag);
  // S3 ignores a date in the future. Otherwise a client with a fast clock would keep stale data.
  const since = dateOf(head.get('if-modified-since'));
  return seconds(modified) <= since && since <= seconds(now);
}

/**
 * Returns false if If-Range does not match, in which case the whole object is sent (RFC 9110, section
 * 13.1.5).
 */
export function isUnchanged(head: HttpHead, { etag, modified }: State): boolean {
  const range = head.get('if-range');
  if (range === undefined) return true;
  return range.includes('"') ? range.trim() === `"${etag}"` : seconds(modified) === dateOf(range);
}

/**
 * Checks the conditions of a write against the ETag of the existing object. Throws PreconditionFailed, or
 * `absent()` if If-Match finds no object.
 */
export function checkWrite(
  { ifMatch, ifNoneMatch }: WriteConditions,
  etag: string | undefined,
  absent: () => Error,
): void {
  if (ifNoneMatch !== undefined && etag !== undefined) throw preconditionFailed('If-None-Match');
  if (ifMatch === undefined) return;
  if (etag === undefined) throw absent();
  if (!listed(ifMatch, etag)) throw preconditionFailed('If-Match');
}

export interface WriteConditions {
  readonly ifMatch?: string;
  /** Requires that the object does not exist. */
  readonly ifNoneMatch?: '*';
}

/**
 * Parses `If-Match: <ETag>` or `If-None-Match: *`. Throws NotImplemented for other forms, and InvalidArgument
 * if both headers are present.
 */
export function writeConditions(head: HttpHead): WriteConditions {
  const ifMatch = head.get('if-match');
  const ifNoneMatch = head.get('if-none-match');
  if (ifNoneMatch !== undefined && ifNoneMatch !== '*') throw notImplemented('If-None-Match');
  if (ifMatch?.trim() === '*') throw notImplemented('If-Match');
  if (ifMatch !== undefined && ifNoneMatch !== undefined)
    throw invalidArgument('If-Match and If-None-Match exclude each other.', 'If-Match', ifMatch);
  return { ...(ifMatch !== undefined && { ifMatch }), ...(ifNoneMatch !== undefined && { ifNoneMatch }) };
}

/** The conditions that an object must meet to be deleted. If there are none, the object need not exist. */
export interface DeleteConditions {
  readonly ifMatch?: string | undefined;
  /** Milliseconds since the epoch. */
  readonly modified?: number | undefined;
  readonly size?: number | undefined;
}

const MODIFIED = 'x-amz-if-match-last-modified-time';
const SIZE = 'x-amz-if-match-size';
export const deleteConditionHeaders = { 'if-match': 'any', [MODIFIED]: 'any', [SIZE]: 'any' } as const;

/** Parses the conditional headers of DeleteObject. Throws InvalidArgument. */
export const deleteConditions = (head: HttpHead): DeleteConditions => ({
  ifMatch: head.get('if-match'),
  modified: parseTime(head.get(MODIFIED), MODIFIED),
  size: parseSize(head.get(SIZE), SIZE),
});

/**
 * Parses an optional date into milliseconds since the epoch. Throws InvalidArgument for the argument `name`.
 */
export function parseTime(text: string | undefined, name: string): number | undefined {
  if (text === undefined) return undefined;
  const time = Date.parse(text);
  if (Number.isNaN(time)) throw invalidArgument(`${name} is not a time.`, name, text);
  return time;
}

/** Parses an optional non-negative integer. Throws InvalidArgument for the argument `name`. */
export function parseSize(text: string | undefined, name: string): number | undefined {
  if (text === undefined) return undefined;
  if (!/^[0-9]{1,15}$/.test(text)) throw invalidArgument(`${name} is not a number of bytes.`, name, text);
  return Number(text);
}

export const isConditional = ({ ifMatch, modified, size }: DeleteConditions): boolean =>
  ifMatch !== undefined || modified !== undefined || size !== undefined;

/**
 * Whether a deletion names a version, and has the empty ETag as its only condition. It then deletes the
 * version only if that is a delete marker. This extends S3, in which a client cannot safely delete a marker
 * with the ID `null`, because a concurrent write takes over that ID.
 */
export const requiresMarker = (
  { ifMatch, ...others }: DeleteConditions,
  version: string | undefined,
): boolean => version !== undefined && ifMatch === '""' && !isConditional(others);

/**
 * Returns the read permission that a conditional request needs, because its outcome reveals properties of the
 * object (S3 user guide, "Enforce conditional deletes"). `If-Match: *` and the condition of
 * `requiresMarker` only test existence, and need none.
 */
export const conditionActions = (conditions: DeleteConditions, version?: string): readonly S3Action[] => {
  if (requiresMarker(conditions, version)) return [];
  const { ifMatch, ...others } = conditions;
  if (!isConditional(ifMatch?.trim() === '*' ? others : conditions)) return [];
  return [version === undefined ? 's3:GetObject' : 's3:GetObjectVersion'];
};

/** Returns the header name of the first condition that fails, or undefined if all hold. */
export function failedCondition(
  { ifMatch, modified, size }: DeleteConditions,
  found: State & { readonly size: number },
): string | undefined {
  if (ifMatch !== undefined && !listed(ifMatch, found.etag)) return 'If-Match';
  if (modified !== undefined && seconds(modified) !== seconds(found.modified)) return MODIFIED;
  return size === undefined || size === found.size ? undefined : SIZE;
}
