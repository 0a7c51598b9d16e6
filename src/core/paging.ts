/** Pagination for all services, which differ only in their member names, tokens and errors. */

/**
 * Creates the token that continues a listing after `position`. The token names its listing, so other listings reject
 * it. It is neither encrypted nor authenticated: clients can change it, so a parsed position MUST be validated.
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

/** Whether a position from a token can be part of a row id. The store refuses lone surrogates and NUL. */
export const isPageKey = (key: unknown): key is string =>
  typeof key === 'string' && key.isWellFormed() && !key.includes('\0');

/**
 * Returns the first `limit` items and, if more follow, the token of the next page. `remaining` begins after the previous
 * page. It MUST have more than `limit` items unless the listing ends there.
 */
export function takePage<T>(
  remaining: readonly T[],
  limit: number,
  tokenAfter: (last: T) => string,
): { readonly items: readonly T[]; readonly next: string | undefined } {
  const last = remaining.length > limit ? remaining[limit - 1] : undefined;
  return { items: remaining.slice(0, limit), next: last === undefined ? undefined : tokenAfter(last) };
}
