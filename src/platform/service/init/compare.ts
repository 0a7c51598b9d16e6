/**
 * Compares the policies and tags that an init file declares with those on the server. An init file lists
 * resources that the server creates at startup.
 */
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import { normalisePolicy } from '@lockholm/policy/normalise';

/** A tag in the form that IAM and S3 return. */
export interface ShownTag {
  readonly Key: string;
  readonly Value: string;
}

/**
 * Whether two policies differ once normalised. `shown` is the text that a service returned, which IAM
 * URL-encodes.
 */
export const isDifferentPolicy = (wanted: object, shown: string): boolean =>
  canonicalJson(normalisePolicy(wanted)) !==
  canonicalJson(normalisePolicy(JSON.parse(shown.startsWith('%') ? decodeURIComponent(shown) : shown)));

/** Converts the tags of an init file to the form that IAM and S3 accept. */
export const listOfTags = (tags: Readonly<Record<string, string>> = {}): readonly ShownTag[] =>
  Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));

/** Returns the desired tags that are missing from `shown` or have another value there. */
export const newTags = (
  wanted: Readonly<Record<string, string>> | undefined,
  shown: readonly ShownTag[] = [],
): readonly ShownTag[] =>
  listOfTags(wanted).filter(({ Key, Value }) => !shown.some((tag) => tag.Key === Key && tag.Value === Value));
