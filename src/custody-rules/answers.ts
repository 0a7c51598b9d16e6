/**
 * Defines verdicts, and formats them as text. A verdict states whose help an actor (a person, a company or a
 * group of them) needs to access a key or its data. It lists one "way" for each minimal set of helpers. In
 * the short form, letters stand for the helpers: see parties.ts.
 */
import type { Actor } from './actors.ts';
import type { Letter } from './parties.ts';

/** A group of interchangeable helpers (`of`), any `count` of whom are needed. */
export interface Need {
  readonly letter: Letter;
  readonly count: number;
  readonly of: readonly string[];
}

/** Who would notice an access. Reading memory or a disk leaves no trace. */
export type NoticedBy = 'nobody' | "the operator's log only" | 'the tenant independently';

/**
 * One minimal set of helpers with which an actor gains access. `brings` is what the actor itself contributes,
 * and `place` is where its encrypted ("locked") copy of a secret is stored.
 */
export interface Way {
  /** The helpers that the actor needs. Empty if the actor succeeds alone. */
  readonly needs: readonly Need[];
  readonly brings: 'locked copy' | 'part' | 'nothing';
  readonly place?: string;
  readonly seenBy: NoticedBy;
}

/** The result for one actor and one question. With `alone`, the actor needs no helpers. */
export type Verdict =
  | { readonly answer: 'alone' | 'needs'; readonly ways: readonly Way[] }
  /** Every recorded copy is destroyed, or none ever existed. */
  | { readonly answer: 'nobody on record' }
  | { readonly answer: 'not known' };

/**
 * The order in which letters are shown: the operator's root, a holder of the seal, the hosting provider, any
 * other party, the tenant, and an unknown party.
 */
const order: readonly Letter[] = ['O', 'K', 'H', 'X', 'T', '?'];

/**
 * Formats a verdict for a table cell: `alone`, `O and T`, `O or T`. A trailing dot means that the helpers
 * would succeed without the actor.
 */
export function cellText(verdict: Verdict, actor: Actor): string {
  if (verdict.answer !== 'needs') return verdict.answer;
  const letters = lettersOf(verdict.ways, actor);
  const needs = letters.map((set) =>
    set.map((letter) => (letter === '?' ? 'not known' : letter)).join(' and '),
  );
  const text = needs.join(' or ');
  // If an unknown party may hold the material, the report cannot say that the actor holds no part of it.
  const apart = verdict.ways.every(({ brings }) => brings === 'nothing') && !verdict.ways.some(isUnknown);
  return apart ? `${text}.` : text;
}

/** Whether the way depends on an unknown party that may hold the material. */
export const isUnknown = ({ needs }: Way): boolean => needs.some(({ letter }) => letter === '?');

/** Returns the minimal sets of letters that the ways need. Short sets come first, and ties follow `order`. */
function lettersOf(ways: readonly Way[], actor: Actor): readonly (readonly Letter[])[] {
  const sets = ways.map(({ needs }) => visibleLetters(new Set(needs.map(({ letter }) => letter)), actor));
  const smallest = sets.filter((set) => !sets.some((other) => isProperSubset(other, set)));
  const unique = new Map(smallest.map((set) => [set.join(), set]));
  const rank = (set: readonly Letter[]) =>
    set.reduce((sum, letter) => sum * 10 + order.indexOf(letter) + 1, 0);
  return [...unique.values()].sort((a, b) => rank(a) - rank(b));
}

/**
 * Returns the letters to show. The operator's people can get help from the operator's root user and service
 * account (`O`), so for them `O` is omitted if other helpers are needed too.
 */
function visibleLetters(letters: ReadonlySet<Letter>, { isOperators }: Actor): readonly Letter[] {
  const all = order.filter((letter) => letters.has(letter));
  return isOperators && all.length > 1 ? all.filter((letter) => letter !== 'O') : all;
}

const isProperSubset = (a: readonly Letter[], b: readonly Letter[]): boolean =>
  a.length < b.length && a.every((letter) => b.includes(letter));

/** The words for each value of `Way.brings`. */
const marks = {
  'locked copy': 'holds a locked copy',
  part: 'holds a part',
  nothing: 'holds no part',
} as const;

/** Describes each way in full, such as `needs seal-holder (holds a locked copy: backup; seen by nobody)`. */
export function fullText(verdict: Verdict): readonly string[] {
  if (verdict.answer === 'nobody on record' || verdict.answer === 'not known') return [verdict.answer];
  return verdict.ways.map((way) => {
    if (isUnknown(way)) return 'not known: somebody unknown may have it';
    const seen = `seen by ${way.seenBy}`;
    if (verdict.answer === 'alone') return `alone (${seen})`;
    const mark = way.place === undefined ? marks[way.brings] : `${marks[way.brings]}: ${way.place}`;
    return `needs ${way.needs.map(needText).join(' and ')} (${mark}; ${seen})`;
  });
}

const needText = ({ count, of }: Need): string =>
  of.length === 1 ? of.join() : `${count} of ${of.join(', ')}`;
