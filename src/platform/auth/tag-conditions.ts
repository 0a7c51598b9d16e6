/**
 * Computes the values of the condition keys for tags, which all services share (IAM user guide, "Controlling
 * access using tags").
 */
import type { ConditionValues } from '@lockholm/base/aws/call';

/** Tags in any of the forms that AWS's APIs use. Some of AWS's API models require neither key nor value. */
export type AnyTags =
  | readonly { readonly Key?: string | undefined; readonly Value?: string | undefined }[]
  | readonly { readonly TagKey: string; readonly TagValue: string }[]
  | Readonly<Record<string, string>>;

/**
 * The tags that a request involves. No member is optional, so that a service cannot omit a condition key by
 * accident.
 */
export interface TagFacts {
  /** The tags that the resource has. */
  readonly resource: AnyTags | undefined;
  /** The tags that the request sets. */
  readonly added: AnyTags | undefined;
  /** The keys of the tags that the request removes. */
  readonly removed: readonly string[] | undefined;
}

const RESOURCE_TAG = 'aws:resourcetag/';
const REQUEST_TAG = 'aws:requesttag/';

/**
 * Returns the values of `aws:ResourceTag/<name>`, `aws:RequestTag/<name>` or `aws:TagKeys`, and undefined for
 * any other key. `key` must be in lower case.
 */
export function tagCondition(key: string, { resource, added, removed = [] }: TagFacts): ConditionValues {
  if (key.startsWith(RESOURCE_TAG)) return tagValues(resource, key.slice(RESOURCE_TAG.length));
  if (key.startsWith(REQUEST_TAG)) return tagValues(added, key.slice(REQUEST_TAG.length));
  if (key !== 'aws:tagkeys') return undefined;
  const keys = tagKeys(added);
  return removed.length === 0 ? keys : (keys?.concat(removed) ?? removed);
}

/**
 * Returns the values for a lower-case name. Condition keys are case-insensitive, so several tags can match.
 */
export const tagValues = (tags: AnyTags | undefined, name: string): ConditionValues =>
  tags && indexOf(tags).values.get(name);

/** Returns the keys of the tags, or undefined if there are none. */
export const tagKeys = (tags: AnyTags | undefined): ConditionValues => tags && indexOf(tags).keys;

interface Index {
  readonly keys: ConditionValues;
  readonly values: ReadonlyMap<string, readonly string[]>;
}

/** A policy can test thousands of names, so each list is indexed once. */
const indexes = new WeakMap<AnyTags, Index>();

const indexOf = (tags: AnyTags): Index =>
  indexes.getOrInsertComputed(tags, () => {
    const entries = tagEntries(tags);
    const values = new Map<string, string[]>();
    for (const [key, value] of entries) values.getOrInsert(key.toLowerCase(), []).push(value);
    return { keys: entries.length === 0 ? undefined : entries.map(([key]) => key), values };
  });

const isList = (tags: AnyTags): tags is Extract<AnyTags, readonly unknown[]> => Array.isArray(tags);

export const tagEntries = (tags: AnyTags): readonly (readonly [key: string, value: string])[] =>
  isList(tags)
    ? tags.map((tag) => ('TagKey' in tag ? [tag.TagKey, tag.TagValue] : [tag.Key ?? '', tag.Value ?? '']))
    : Object.entries(tags);
