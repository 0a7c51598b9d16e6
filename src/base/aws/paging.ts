/** Pagination for all services, which differ only in their field names, page tokens and errors. */

/**
 * Creates the token that continues a listing after `position`. The token names its listing, so other listings
 * reject it. It is neither encrypted nor authenticated: clients can change it, so a parsed position MUST be
 * validated.
 */
export const makePageToken = (listing: string, ...position: readonly (string | number)[]): string =>
  Buffer.from(JSON.stringify([listing, ...position])).toString('base64url');

/** Returns the position in a token, or undefined if the token is malformed or belongs to another listing. */
export function parsePageToken(listing: string, token: string): readonly unknown[] | undefined {
  try {
    const parsed: unknown = JSON.parse(Buffer.from(token, 'base64url').toString());
    return Array.isArray(parsed) && parsed[0] === listing ? parsed.slice(1) : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Whether a position from a token can be part of a database row's id. The database refuses lone surrogates
 * and NUL.
 */
export const isPageKey = (key: unknown): key is string =>
  typeof key === 'string' && key.isWellFormed() && !key.includes('\0');

/** A page ends with the item that reaches this size, so that encoding it takes little time and memory. */
export const PAGE_BYTES = 1024 * 1024;
/**
 * For size estimates: the bytes of a field's name and punctuation, and the extra bytes of an escaped
 * character.
 */
const MEMBER_BYTES = 24;
const ESCAPE_BYTES = 5;
/** Matches the characters that need no escaping in JSON or XML. */
const UNESCAPED = /[ !#-%(-;=?-[\]-~]+/g;

/** Estimates the size of a value in a response, in bytes, for any protocol. */
export function encodedSize(value: unknown): number {
  if (typeof value === 'string')
    return MEMBER_BYTES + value.length + ESCAPE_BYTES * value.replaceAll(UNESCAPED, '').length;
  if (value instanceof Uint8Array) return MEMBER_BYTES + 2 * value.length;
  if (typeof value !== 'object' || value === null) return value === undefined ? 0 : MEMBER_BYTES;
  return Object.values(value).reduce((sum: number, member) => sum + encodedSize(member), MEMBER_BYTES);
}

/**
 * Collects the items of a page until it reaches `limit` items or PAGE_BYTES. The first item is always
 * accepted.
 */
export class PageItems<T> {
  readonly items: T[] = [];
  readonly #limit: number;
  #bytes = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** Adds an item. Returns false instead if the page is full, so that the item belongs to the next page. */
  add(item: T): boolean {
    if (this.items.length >= this.#limit || this.#bytes >= PAGE_BYTES) return false;
    this.items.push(item);
    this.#bytes += encodedSize(item);
    return true;
  }
}

/**
 * Returns a page of at most `limit` items and, if more follow, the token of the next page. `remaining` begins
 * after the previous page. It MUST have more than `limit` items unless the listing ends there.
 */
export function takePage<T>(
  remaining: readonly T[],
  limit: number,
  tokenAfter: (last: T, count: number) => string,
): { readonly items: readonly T[]; readonly next: string | undefined } {
  const page = new PageItems<T>(limit);
  const last = remaining.every((item) => page.add(item)) ? undefined : page.items.at(-1);
  return { items: page.items, next: last === undefined ? undefined : tokenAfter(last, page.items.length) };
}
