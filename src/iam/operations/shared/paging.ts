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

/**
 * Like `pageOf`, for entities that `list` yields by name. It keeps only what `show` returns for each, and
 * shows one entity at a time, because that may load other entities of hundreds of kilobytes.
 */
export async function pageOfEntities<Entity extends { readonly name: string }, Shown>(
  request: PageRequest,
  list: (after: string | undefined) => AsyncIterable<{ readonly value: Entity }>,
  show: (entity: Entity) => Shown | Promise<Shown>,
): Promise<Page<Shown>> {
  async function* showAfter(after: string | undefined) {
    for await (const { value } of list(after)) yield { name: value.name, shown: await show(value) };
  }
  const { items, ...page } = await pageOf(request, showAfter, ({ name }) => name);
  return { items: items.map(({ shown }) => shown), ...page };
}

/** One kind of item in a listing of several kinds. `list` yields the items that follow the name `after`. */
export type Section<T> = readonly [kind: string, list: (after: string | undefined) => AsyncIterable<T>];

/**
 * Like `pageOf`, for a listing of several kinds. The sections MUST be sorted by kind. A section is read only
 * if the page reaches it.
 */
export function pageOfSections<T extends { readonly name: string }>(
  request: PageRequest,
  sections: readonly Section<T>[],
): Promise<Page<T & { readonly kind: string }>> {
  async function* listAfter(key = '') {
    const [lastKind = '', lastName] = key.split('/');
    for (const [kind, list] of sections.filter(([kind]) => kind >= lastKind))
      for await (const item of list(kind === lastKind ? lastName : undefined)) yield { ...item, kind };
  }
  return pageOf(request, listAfter, ({ kind, name }) => `${kind}/${name}`);
}

/** Like `pageOf`, for items in any order. It keeps about two pages of them in memory. */
export function pageOfList<T>(
  request: PageRequest,
  items: AsyncIterable<T> | Iterable<T>,
  keyOf: (item: T) => string,
): Promise<Page<T>> {
  // One item more than fits shows that the page is truncated.
  const count = (request.MaxItems ?? DEFAULT_ITEMS) + 1;
  const firstOf = (kept: T[]) => kept.sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1)).slice(0, count);
  async function* listAfter(after: string | undefined) {
    let kept: T[] = [];
    for await (const item of items)
      if ((after === undefined || keyOf(item) > after) && kept.push(item) > 2 * count) kept = firstOf(kept);
    yield* firstOf(kept);
  }
  return pageOf(request, listAfter, keyOf);
}

function decode(marker: string): string {
  const text = Buffer.from(marker, 'base64url').toString();
  if (!isPageKey(text) || Buffer.from(text).toString('base64url') !== marker)
    throw invalidInput('Invalid Marker.');
  return text;
}
