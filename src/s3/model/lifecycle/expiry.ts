/** Computes when objects expire (S3 user guide, "Lifecycle rules: based on an object's age"). */
import { DAY_MS } from '@lockholm/base/clock';
import { lastModifiedOf, type ObjectRow, type StoredBucket } from '../rows.ts';
import type { Tags } from '../tags.ts';
import type { LifecycleRule } from './lifecycle.ts';

/**
 * The properties that rules filter on. `tags` is a function because tags are encrypted and few rules need
 * them.
 */
export interface Expirable {
  readonly key: string;
  /** Bytes; undefined for a delete marker. */
  readonly size: number | undefined;
  readonly tags: () => Promise<Tags> | Tags;
}

/** Adds `days` to `time` and rounds up to midnight UTC. Times are in milliseconds since the epoch. */
export const midnightAfter = (time: number, days: number): number =>
  Math.ceil((time + days * DAY_MS) / DAY_MS) * DAY_MS;

/** Returns the key prefix of a rule in either syntax, or the empty string if it has none. */
export const rulePrefix = ({ prefix, filter }: LifecycleRule): string => prefix ?? filter?.prefix ?? '';

/** Whether the rule is enabled and its filter matches the object. */
export async function applies(rule: LifecycleRule, { key, size, tags }: Expirable): Promise<boolean> {
  const { isEnabled, filter = {} } = rule;
  if (!isEnabled || !key.startsWith(rulePrefix(rule))) return false;
  if (filter.over !== undefined && !(size !== undefined && size > filter.over)) return false;
  if (filter.under !== undefined && !(size !== undefined && size < filter.under)) return false;
  if (filter.tags === undefined) return true;
  if (size === undefined) return false;
  const own = await tags();
  return Object.entries(filter.tags).every(
    ([name, value]) => Object.hasOwn(own, name) && own[name] === value,
  );
}

export interface Expiry {
  /** Milliseconds since the epoch. */
  readonly at: number;
  /** The id of the lifecycle rule. */
  readonly rule: string;
}

/**
 * Returns the earliest expiry of a current version, if any. `modified` is in milliseconds since the epoch.
 */
export async function expiryOf(
  rules: readonly LifecycleRule[],
  object: Expirable,
  modified: number,
): Promise<Expiry | undefined> {
  let first: Expiry | undefined;
  for (const rule of rules) {
    const { expires } = rule;
    if (expires === undefined || 'markers' in expires) continue;
    const at = 'date' in expires ? expires.date : midnightAfter(modified, expires.days);
    if ((first === undefined || at < first.at) && (await applies(rule, object)))
      first = { at, rule: rule.id };
  }
  return first;
}

/** Returns the response headers that state when a rule will abort the upload, if one applies. */
export function abortReply(
  { value: { lifecycle } }: StoredBucket,
  key: string,
  created: number,
): readonly string[] {
  const rules = (lifecycle?.rules ?? []).flatMap((rule) =>
    rule.isEnabled && rule.abandoned !== undefined && key.startsWith(rulePrefix(rule))
      ? [{ id: rule.id, at: midnightAfter(created, rule.abandoned) }]
      : [],
  );
  const [first] = rules.toSorted((a, b) => a.at - b.at);
  if (first === undefined) return [];
  return ['x-amz-abort-date', new Date(first.at).toUTCString(), 'x-amz-abort-rule-id', first.id];
}

/**
 * Returns the `x-amz-expiration` header of a current version, if a rule expires it. The header is omitted if
 * the size is not known yet and any rule filters by size.
 */
export async function expirationReply(
  { value: { lifecycle } }: StoredBucket,
  key: string,
  row: Pick<ObjectRow, 'modified' | 'stated'> & { readonly size: number | undefined },
  tags: Tags = {},
): Promise<readonly string[]> {
  if (lifecycle === undefined) return [];
  const { size } = row;
  if (
    size === undefined &&
    lifecycle.rules.some(({ filter }) => (filter?.over ?? filter?.under) !== undefined)
  )
    return [];
  const expiry = await expiryOf(
    lifecycle.rules,
    { key, size: size ?? 0, tags: () => tags },
    lastModifiedOf(row),
  );
  if (expiry === undefined) return [];
  const date = new Date(expiry.at).toUTCString();
  return ['x-amz-expiration', `expiry-date="${date}", rule-id="${encodeURIComponent(expiry.rule)}"`];
}
