/** The result of reading the source or the destination of a migration, and helpers for the readers. */

import type { KeyMetadata } from '@aws-sdk/client-kms';
import { isObject } from '../../../base/text/json.ts';
import { errorName } from '../../sdk/error-name.ts';
import { describeError, throwIfFatal } from '../../sdk/errors.ts';
import type { Item, PolicyJson } from '../items.ts';

/**
 * The items (resources and settings) of one account. Failed reads are recorded separately, so that they are
 * never mistaken for absent settings.
 */
export class Inventory {
  readonly items = new Map<string, Item>();
  /** The errors, by the name of the item or listing that could not be read. */
  readonly unread = new Map<string, string>();
  /** The names in `unread` whose read was denied. */
  readonly denied = new Set<string>();
  /** The names of the listings that are complete. */
  readonly listings = new Set<string>();
  /** The ARNs of resources that exist, and that the selection leaves out. */
  readonly unselected = new Set<string>();
  /** The selected keys that the account manages, by ARN. */
  readonly keys = new Map<string, KeyMetadata>();
  /** The ARNs of the keys that AWS manages for S3. */
  readonly s3Keys = new Set<string>();
  /** The grant ids of each grant item, by item name. Equal grants form one item. */
  readonly grantIds = new Map<string, string[]>();
  /** The ARNs of users and roles, by unique id. */
  readonly uniqueIds = new Map<string, string>();
  readonly #side: string;

  constructor(side: string) {
    this.#side = side;
  }

  add(item: Item): void {
    this.items.set(item.name, item);
  }

  /** Removes a resource and its settings from the items, and records it as unreadable. */
  reject(arn: string, error: string): void {
    for (const item of this.items.values()) if (item.arn === arn) this.items.delete(item.name);
    this.keys.delete(arn);
    this.unread.set(arn, error);
  }

  /**
   * Runs a read, and records a failure in `unread` under each of the names. Rejects if the error ends the
   * run.
   */
  async attempt<T>(names: string | readonly string[], read: () => Promise<T>): Promise<T | undefined> {
    try {
      return await read();
    } catch (error) {
      throwIfFatal(error, this.#side);
      for (const name of [names].flat()) {
        this.unread.set(name, describeError(error));
        if (errorName(error).startsWith('AccessDenied')) this.denied.add(name);
      }
      return undefined;
    }
  }

  /** Like `attempt`, for a read that lists items. If it succeeds, the listing is recorded as complete. */
  async list(listing: string, read: () => Promise<void>): Promise<void> {
    await this.attempt(listing, () => read().then(() => this.listings.add(listing)));
  }
}

const MAX_PAGES = 10_000;

/** Collects the pages of a listing. Rejects if it does not end, or if a reply is no page of it. */
export async function allPages<Page extends object>(
  read: (marker: string | undefined) => Promise<Page>,
  nextOf: (page: Page) => string | undefined,
): Promise<readonly Page[]> {
  const pages: Page[] = [];
  const seen = new Set<string>();
  for (let marker: string | undefined; ; ) {
    const page = await read(marker);
    // The SDK reads an empty body, or another operation's document, as a result without members.
    if (Object.entries(page).every(([name, value]) => name === '$metadata' || value === undefined))
      throw new Error('the reply has no list');
    pages.push(page);
    marker = nextOf(page);
    if (!marker) return pages;
    if (seen.has(marker) || pages.length === MAX_PAGES) throw new Error('the listing does not end');
    seen.add(marker);
  }
}

/** The number of concurrent calls. It is low, because the account's applications share its rate limits. */
const CONCURRENT_CALLS = 4;

export async function forEachConcurrently<T>(
  all: Iterable<T>,
  work: (each: T) => Promise<unknown>,
): Promise<void> {
  const waiting = [...all].reverse();
  const lane = async () => {
    for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) await work(next);
  };
  await Promise.all(Array.from({ length: CONCURRENT_CALLS }, lane)).finally(() => waiting.splice(0));
}

/** Reads a policy's JSON, which IAM sends URL-encoded. Throws if it is not an object. */
export function toPolicy(text = ''): PolicyJson {
  const document: unknown = JSON.parse(text.trimStart().startsWith('{') ? text : decodeURIComponent(text));
  if (!isObject(document)) throw new Error('the policy is not a JSON object');
  return document;
}
