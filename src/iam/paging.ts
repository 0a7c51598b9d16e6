/** Pagination with Marker, MaxItems and IsTruncated (IAM API reference, "ListUsers"). */

import { isPageKey, PageItems } from '@lockholm/base/aws/paging';
import { invalidInput } from '@lockholm/platform/auth/directory/errors';

export interface PageRequest {
  readonly Marker?: string | undefined;
  /** 1 to 1000. */
  readonly MaxItems?: number | undefined;
}
export interface Page<T> {
  readonly items: readonly T[];
  readonly IsTruncated: boolean;
  readonly Marker?: string;
}

const DEFAULT_ITEMS = 100;

/**
 * Returns the paging key of a policy. The ARN can be too long for a Marker, and the name alone is ambiguous
 * between AWS managed and customer managed policies.
 */
export const policyKey = (name = '', arn = ''): string => `${name}/${arn.startsWith('arn:aws:iam::aws:')}`;

/**
 * Returns one page, or throws InvalidInput for a malformed Marker. `list` receives the key of the previous
 * page's last item, and MUST yield the later items in key order. A key must fit into 240 bytes, because a
 * Marker is limited to 320 characters.
 */
export async function pageOf<T>(
  { Marker, MaxItems = DEFAULT_ITEMS }: PageRequest,
  list: (after: string | undefined) => AsyncIterable<T> | Iterable<T>,
  keyOf: (item: T) => string,
): Promise<Page<T>> {
  const page = new PageItems<T>(MaxItems);
  const { items } = page;
  for await (const item of list(Marker === undefined ? undefined : decode(Marker))) {
    if (page.add(item)) continue;
    return { items, IsTruncated: true, Marker: Buffer.from(keyOf(items.at(-1) as T)).toString('base64url') };
  }
  return { items, IsTruncated: false };
}

/** Like `pageOf`, for an unsorted array. */
export const pageOfList = <T>(
  request: PageRequest,
  items: readonly T[],
  keyOf: (item: T) => string,
): Promise<Page<T>> =>
  pageOf(
    request,
    (after) =>
      items
        .toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))
        .filter((item) => after === undefined || keyOf(item) > after),
    keyOf,
  );

function decode(marker: string): string {
  const text = Buffer.from(marker, 'base64url').toString();
  if (!isPageKey(text) || Buffer.from(text).toString('base64url') !== marker)
    throw invalidInput('Invalid Marker.');
  return text;
}
