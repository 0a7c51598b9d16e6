/**
 * Paginates KMS listings with Limit, Marker, Truncated and NextMarker. A marker names its listing and the
 * last item returned, and holds no secret. A malformed marker, or a marker from another listing, causes
 * InvalidMarkerException.
 */

import { isPageKey, makePageToken, PageItems, parsePageToken } from '@lockholm/base/aws/paging';
import type { AccountRegion } from '@lockholm/base/ids';
import { invalidMarker } from '../../errors.ts';

export interface PageRequest {
  readonly Limit?: number | undefined;
  readonly Marker?: string | undefined;
}
export interface Page<T> {
  readonly items: readonly T[];
  readonly Truncated: boolean;
  readonly NextMarker?: string;
}

/** Names a listing so that its markers are invalid in other accounts and Regions. */
export const listingIn = ({ account, region }: AccountRegion, what: string): string =>
  `${what} of ${account} in ${region}`;

/**
 * Returns one page. It fetches one extra item to detect whether more follow, and stops iterating when the
 * page is full. `keyOf` returns an item's sort key.
 */
export async function page<T>(
  listing: string,
  request: PageRequest,
  limits: { readonly default: number; readonly max: number },
  load: (after: string | undefined, limit: number) => Promise<readonly T[]> | readonly T[] | AsyncIterable<T>,
  keyOf: (item: T) => string,
): Promise<Page<T>> {
  const limit = Math.min(request.Limit ?? limits.default, limits.max);
  const after = request.Marker === undefined ? undefined : parseMarker(listing, request.Marker);
  const collected = new PageItems<T>(limit);
  const { items } = collected;
  for await (const item of await load(after, limit + 1))
    if (!collected.add(item))
      return { items, Truncated: true, NextMarker: makePageToken(listing, keyOf(items.at(-1) as T)) };
  return { items, Truncated: false };
}

/**
 * Returns one page of an in-memory list, which MUST be sorted by `keyOf`. The next page begins after the last
 * item returned, even if that item was deleted meanwhile.
 */
export function pageOf<T>(
  list: readonly T[],
  listing: string,
  request: PageRequest,
  limits: { readonly default: number; readonly max: number },
  keyOf: (item: T) => string,
): Promise<Page<T>> {
  const after = (marker: string | undefined): readonly T[] =>
    marker === undefined ? list : list.filter((item) => keyOf(item) > marker);
  return page(listing, request, limits, after, keyOf);
}

function parseMarker(listing: string, marker: string): string {
  const [last, ...others] = parsePageToken(listing, marker) ?? [];
  if (!isPageKey(last) || others.length > 0) throw invalidMarker();
  return last;
}
