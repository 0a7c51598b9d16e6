/**
 * Filtering and pagination for the CloudHSM list operations. A page token contains the operation's name and
 * the last item returned, and is not secret.
 */
import { makePageToken, parsePageToken, takePage } from '@lockholm/base/aws/paging';
import { invalidRequest } from '../../errors.ts';

export type Filters = Readonly<Record<string, readonly string[]>> | undefined;

/** Returns a predicate that matches items against every filter. Throws for an unknown filter name. */
export function filter<T>(
  filters: Filters,
  known: Readonly<Record<string, (item: T) => string>>,
): (item: T) => boolean {
  const given = Object.entries(filters ?? {});
  for (const [name] of given)
    if (!Object.hasOwn(known, name))
      throw invalidRequest(`There is no filter ${name}: use ${Object.keys(known).join(', ')}.`);
  return (item) => given.every(([name, values]) => values.includes(known[name]?.(item) ?? ''));
}

export interface PageRequest {
  readonly MaxResults?: number | undefined;
  readonly NextToken?: string | undefined;
}

/** Returns up to `max` items, resuming after the last one returned even if it has since been removed. */
export function pageOf<T>(
  items: readonly T[],
  listing: string,
  { MaxResults, NextToken }: PageRequest,
  max: number,
  keyOf: (item: T) => string,
): { readonly items: readonly T[]; readonly next: { readonly NextToken?: string } } {
  const last = NextToken === undefined ? undefined : parseToken(listing, NextToken);
  const from = last === undefined ? 0 : startAfter(items.map(keyOf), last);
  const limit = Math.min(MaxResults ?? max, max);
  const page = takePage(items.slice(from), limit, (end, count) =>
    makePageToken(listing, keyOf(end), from + count),
  );
  return { items: page.items, next: page.next === undefined ? {} : { NextToken: page.next } };
}

/** The last item of the previous page: its key, and its position in the list, counted from 1. */
interface Last {
  readonly key: string;
  readonly position: number;
}

/** Finds the last item by its key, or by its former position if it was removed. */
function startAfter(keys: readonly string[], { key, position }: Last): number {
  const at = keys.indexOf(key);
  return at === -1 ? Math.max(0, position - 1) : at + 1;
}

function parseToken(listing: string, token: string): Last {
  const [key, position] = parsePageToken(listing, token) ?? [];
  if (typeof key === 'string' && Number.isSafeInteger(position)) return { key, position: Number(position) };
  throw invalidRequest('The NextToken does not belong to this listing.');
}
