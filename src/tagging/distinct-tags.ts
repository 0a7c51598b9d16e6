/** Lists the distinct tag keys or values of all resources, sorted, for GetTagKeys and GetTagValues. */
import type { Call } from '@lockholm/base/aws/call';
import { makePageToken, parsePageToken, takePage } from '@lockholm/base/aws/paging';
import { LruCache, MIB, textBytes } from '@lockholm/base/lru-cache';
import { invalidToken } from './errors.ts';
import { walkTaggedResources } from './tagged-resources.ts';
import type { DistinctTags, Tagging, Tags } from './tagging.ts';

const PAGE = 100;
/** The number of items that are cached after a scan of all resources, so that later pages need no scan. */
const MAX_KEPT = 5000;
const MAX_AGE_MS = 300_000;

const sizeOf = ({ items }: DistinctTags): number =>
  items.reduce((sum, item) => sum + 32 + textBytes(item), 0);

/** Creates the cache that serves the later pages of recent listings. */
export const distinctTagsCache = (): LruCache<DistinctTags> => new LruCache({ bytes: 16 * MIB, sizeOf });

/**
 * Returns one page of the distinct strings that `valuesOf` extracts from tags. The first page always scans
 * the resources; later pages may come from a scan up to five minutes old.
 */
export async function distinctPage(
  what: string,
  token: string | undefined,
  valuesOf: (tags: Tags) => readonly string[],
  call: Pick<Call, 'account' | 'region' | 'time'>,
  { sources, distinctTags }: Tagging,
): Promise<{ readonly items: readonly string[]; readonly PaginationToken: string }> {
  const listing = `${what} of ${call.account} in ${call.region}`;
  const after = token ? parsePageToken(listing, token)?.[0] : undefined;
  if (token && typeof after !== 'string') throw invalidToken();
  const isNext = (value: string): boolean => typeof after !== 'string' || value > after;
  let following = typeof after === 'string' && itemsAfter(after, distinctTags.get(listing), call.time);
  if (!following) {
    const read = await readTags((tags) => valuesOf(tags).filter(isNext), call, sources);
    distinctTags.set(listing, read);
    following = read.items;
  }
  const { items, next = '' } = takePage(following, PAGE, (last) => makePageToken(listing, last));
  return { items, PaginationToken: next };
}

/** Returns the cached items after `last`, or undefined if the resources must be read again. */
function itemsAfter(
  last: string,
  known: DistinctTags | undefined,
  time: number,
): readonly string[] | undefined {
  const at = known?.items.indexOf(last) ?? -1;
  if (known === undefined || at === -1 || time - known.time > MAX_AGE_MS) return undefined;
  const following = known.items.slice(at + 1);
  return known.isWhole || following.length > PAGE ? following : undefined;
}

async function readTags(
  valuesOf: (tags: Tags) => readonly string[],
  call: Pick<Call, 'account' | 'region' | 'time'>,
  sources: Tagging['sources'],
): Promise<DistinctTags> {
  let found = new Set<string>();
  let isWhole = true;
  // Keeps only the first `MAX_KEPT` strings in sort order.
  const dropLast = (): void => {
    isWhole &&= found.size <= MAX_KEPT;
    found = new Set([...found].sort().slice(0, MAX_KEPT));
  };
  for await (const { resource } of walkTaggedResources(sources, call)) {
    for (const value of resource === undefined ? [] : valuesOf(resource.tags)) found.add(value);
    if (found.size > 2 * MAX_KEPT) dropLast();
  }
  dropLast();
  return { items: [...found], isWhole, time: call.time };
}
