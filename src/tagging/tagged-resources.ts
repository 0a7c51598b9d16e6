/** Walks over the tagged resources of an account and Region, in a stable order that allows paging. */

import { isPageKey, makePageToken, parsePageToken } from '@lockholm/base/aws/paging';
import type { AccountRegion } from '@lockholm/base/ids';
import { invalidToken } from './errors.ts';
import type { ResourceSource, TaggedResource } from './tagging.ts';

export interface Position {
  readonly type: string;
  readonly id: string;
}
export interface Step {
  /** Undefined at the end of a batch, where callers can stop. */
  readonly resource: TaggedResource | undefined;
  readonly position: Position;
}

/** The number of database rows that are read at once. A bucket's row can have hundreds of kilobytes. */
const BATCH = 50;

/**
 * Yields each tagged resource after `start`, one resource type after another, and a step without a resource
 * after each batch.
 */
export async function* walkTaggedResources(
  sources: readonly ResourceSource[],
  accountRegion: AccountRegion,
  start?: Position,
): AsyncGenerator<Step> {
  const from = start === undefined ? 0 : sources.findIndex(({ type }) => type === start.type);
  for (const source of from === -1 ? [] : sources.slice(from)) {
    const { type } = source;
    let after = type === start?.type ? start.id : undefined;
    for (let more = true; more; ) {
      const found = await source.list(accountRegion, after, BATCH);
      for (const resource of found) {
        after = resource.id;
        if (Object.keys(resource.tags).length > 0) yield { resource, position: { type, id: after } };
      }
      more = found.length === BATCH;
      if (after !== undefined) yield { resource: undefined, position: { type, id: after } };
    }
  }
}

const listing = ({ account, region }: AccountRegion): string => `tagged resources of ${account} in ${region}`;

/** Creates the token for the page that begins after this position. */
export const pageTokenAt = (accountRegion: AccountRegion, { type, id }: Position): string =>
  makePageToken(listing(accountRegion), type, id);

/**
 * Parses a page token. Returns undefined for an empty token, which stands for the first page. Throws
 * InvalidParameterException.
 */
export function parsePosition(accountRegion: AccountRegion, token = ''): Position | undefined {
  if (token === '') return undefined;
  const [type, id] = parsePageToken(listing(accountRegion), token) ?? [];
  if (typeof type !== 'string' || !isPageKey(id) || id.length > 256) throw invalidToken();
  return { type, id };
}
