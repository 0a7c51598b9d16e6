/**
 * The ways in which a search can name a resource or a caller. Each matcher has the terms (terms.ts) that a
 * block must have for a match, next to the test that they stand for.
 */

import { parseKeyId } from '@lockholm/base/ids';
import { isPerson, type Person } from '@lockholm/custody-rules/person-name';
import { isStoredAt } from '@lockholm/custody-rules/subject-name';
import { lowerCase } from '@lockholm/policy/pattern';
import type { ObjectTest } from '../event-outcome.ts';
import { KEY_ID_START, keyIdIn, lastPartOf, termOf } from './terms.ts';

export interface NameMatcher {
  /** Each ARN that matches MUST have one of these terms. Undefined if no term narrows the search. */
  readonly terms: readonly string[] | undefined;
  /** Tests the ARN of a resource or caller in the entry at `index`. */
  matches(arn: string, index: number): boolean;
  /**
   * Set if the name can be that of an object in a batch. The event of a batch has no terms for its objects,
   * but MUST have one of `bucketTerms`.
   */
  readonly inBatch?: { readonly bucketTerms: readonly string[]; readonly matches: ObjectTest } | undefined;
}

export function anyOf(...matchers: readonly NameMatcher[]): NameMatcher {
  const inBatch = matchers.flatMap((matcher) => matcher.inBatch ?? []);
  return {
    terms: matchers.every(({ terms }) => terms) ? matchers.flatMap(({ terms = [] }) => terms) : undefined,
    matches: (arn, index) => matchers.some((matcher) => matcher.matches(arn, index)),
    ...(inBatch.length > 0 && {
      inBatch: {
        bucketTerms: inBatch.flatMap(({ bucketTerms }) => bucketTerms),
        matches: (arn) => inBatch.some(({ matches }) => matches(arn)),
      },
    }),
  };
}

/**
 * Compares two names, ignoring ASCII case only. Unicode's rules would equate other letters, such as U+212A,
 * with ASCII ones.
 */
export const isSameName = (one: string, other: string): boolean => lowerCase(one) === lowerCase(other);

/** Whether `name` is the ARN, or its end, such as `user/app` or `app`. */
export const isEndOf = (arn: string, name: string): boolean =>
  arn === name || (!name.startsWith('arn:') && (arn.endsWith(`:${name}`) || arn.endsWith(`/${name}`)));

/** Matches a resource by its ARN, or by the end of it. */
export const resourceEndingIn = (name: string): NameMatcher => ({
  terms: [termOf('resource', lastPartOf(name))],
  matches: (arn) => isEndOf(arn, name),
});

/** Like `resourceEndingIn`, but never matches a bucket or an object, whose names can end in anything. */
export const resourceNamed = (name: string): NameMatcher => ({
  ...resourceEndingIn(name),
  matches: (arn) => !arn.startsWith('arn:aws:s3:') && isEndOf(arn, name),
});

/** Matches an IAM resource by `TYPE/NAME`, such as `role/admin`, whatever its path. IAM ignores case. */
export const iamResourceNamed = (name: string): NameMatcher => ({
  ...resourceEndingIn(name),
  matches(arn) {
    const type = /^arn:aws:iam::\w+:([a-z-]+)\//.exec(arn)?.[1];
    return type !== undefined && isSameName(name, `${type}/${lastPartOf(arn)}`);
  },
});

/** Matches a bucket with its objects, the object `BUCKET/KEY`, or the objects in `BUCKET/FOLDER/`. */
export function storedAt(path: string): NameMatcher {
  const isFolder = path.endsWith('/');
  const [bucket = ''] = path.split('/');
  const matches: ObjectTest = (arn) =>
    isStoredAt(arn, path) || (isFolder && arn.startsWith(`arn:aws:s3:::${path}`));
  return {
    terms: [termOf('resource', isFolder || path === bucket ? bucket : lastPartOf(path))],
    matches,
    inBatch: path === bucket ? undefined : { bucketTerms: [termOf('resource', bucket)], matches },
  };
}

/** Matches a KMS key by its id, or by the start of its id. */
export function keyIdStartingWith(start: string): NameMatcher {
  if (parseKeyId(start) !== undefined) return resourceNamed(`key/${start}`);
  if (!/^(?:[0-9a-f-]*|m|mr|mrk|mrk-[0-9a-f]*)$/.test(start)) return anyOf();
  return {
    terms: start.length < KEY_ID_START ? undefined : [termOf('resource', start.slice(0, KEY_ID_START))],
    matches: (arn) => keyIdIn(arn)?.startsWith(start) === true,
  };
}

/** Matches a caller by its ARN, or by the end of it. */
export const callerEndingIn = (name: string): NameMatcher => ({
  terms: [termOf('caller', lastPartOf(name))],
  matches: (arn) => isEndOf(arn, name),
});

/** Matches a user, the sessions of a role, or the callers of an account. */
export const callersOf = (person: Person): NameMatcher => ({
  terms: [termOf('caller', lastPartOf(person.principal ?? person.account ?? ''))],
  matches: (arn) => isPerson(person, arn),
});
