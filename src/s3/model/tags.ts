/**
 * Parses, validates and formats the tags of buckets and objects (S3 user guide, "Categorizing your objects
 * using tags").
 */

import { isReservedTagKey, isTagText } from '@lockholm/base/aws/tags';
import type { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import { malformedXml, type XmlElement, type XmlNode } from '@lockholm/platform/api/rest-xml/xml';
import { badRequest, invalidArgument, invalidTag } from '../errors.ts';
import type { S3Action } from './access-by-action.ts';

export type Tags = Readonly<Record<string, string>>;

export const TAGGING = 'x-amz-tagging';
const KEY_MAX = 128;
const VALUE_MAX = 256;

interface TagLimit {
  readonly max: number;
  readonly exceeded: () => RestXmlError;
  /** The error message for a key that begins with `aws:`. */
  readonly system: string;
}
export const objectTagLimit: TagLimit = {
  max: 10,
  exceeded: () => badRequest('Object tags cannot be greater than 10'),
  system: 'Your TagKey cannot be prefixed with aws:',
};
export const bucketTagLimit: TagLimit = {
  max: 50,
  exceeded: () => badRequest('Bucket tag count cannot be greater than 50'),
  system: 'System tags cannot be added/updated by requester',
};

/** Parses the body of PutBucketTagging or PutObjectTagging. Throws like `parseTagList`. */
export function parseTagging(document: XmlNode, limit: TagLimit): Tags {
  const set = document.only('TagSet').one('TagSet');
  return parseTagList(set?.only('Tag').all('Tag') ?? [], limit);
}

/** Parses `Tag` elements. Throws MalformedXML or the errors of `checkTags`. */
export function parseTagList(tags: readonly XmlNode[], limit: TagLimit): Tags {
  const pairs = tags.map((tag): readonly [string, string] => {
    const key = tag.only('Key', 'Value').one('Key');
    const value = tag.one('Value');
    if (key === undefined || value === undefined) throw malformedXml();
    return [key.text, value.text];
  });
  return checkTags(pairs, limit);
}

/**
 * Parses `x-amz-tagging`, which is encoded like a query string. Returns undefined if it is absent or empty.
 */
export function parseTagHeader(text: string | undefined): Tags | undefined {
  if (text === undefined || text === '') return undefined;
  const pairs = text
    .split('&')
    .filter((pair) => pair !== '')
    .map((pair): readonly [string, string] => {
      const [key = '', value = '', ...more] = pair.split('=');
      if (more.length > 0) throw invalidHeader(text);
      return [decodeForm(key, text), decodeForm(value, text)];
    });
  if (new Set(pairs.map(([key]) => key)).size < pairs.length) throw invalidHeader(text);
  return checkTags(pairs, objectTagLimit);
}

function decodeForm(part: string, text: string): string {
  try {
    return decodeURIComponent(part.replaceAll('+', ' '));
  } catch {
    throw invalidHeader(text);
  }
}

const invalidHeader = (text: string) =>
  invalidArgument(
    `The header '${TAGGING}' shall be encoded as UTF-8 then URLEncoded URL query parameters without tag name duplicates.`,
    TAGGING,
    text,
  );

/**
 * Returns the pairs as tags. Throws InvalidTag for a duplicate, invalid or reserved tag, or BadRequest for
 * too many.
 */
export function checkTags(
  pairs: readonly (readonly [string, string])[],
  { max, exceeded, system }: TagLimit,
): Tags {
  const seen = new Set<string>();
  for (const [key, value] of pairs) {
    if (seen.has(key)) throw invalidTag('Cannot provide multiple Tags with the same key', key);
    seen.add(key);
    if (key === '' || key.length > KEY_MAX || !isTagText(key))
      throw invalidTag('The TagKey you have provided is invalid', key);
    if (value.length > VALUE_MAX || !isTagText(value))
      throw invalidTag('The TagValue you have provided is invalid', key, value);
    if (isReservedTagKey(key)) throw invalidTag(system, key);
  }
  if (pairs.length > max) throw exceeded();
  return Object.fromEntries(pairs);
}

/** Returns the additional permission that a write with tags needs. */
export const tagActions = (tags: Tags | undefined): readonly S3Action[] =>
  tags === undefined ? [] : ['s3:PutObjectTagging'];

/** Returns the body of a GetBucketTagging or GetObjectTagging response. */
export const taggingXml = (tags: Tags): XmlElement => ({
  TagSet: { Tag: Object.entries(tags).map(([Key, Value]) => ({ Key, Value })) },
});
