/**
 * Parses and evaluates the conditions of `lockholm custody report --fail-if` (docs/audit/custody-report.md,
 * "Check the answers in CI"). A condition has the form `PARTY LEVEL`, such as `US government until-revoked`.
 * A condition holds for a key or bucket (a "subject") if that party's answer is the given level or a worse
 * one, or is not known.
 */

import type { Actor } from '@lockholm/custody-rules/actors';
import { failsLimit, type Level, levels, parseLevel } from '@lockholm/custody-rules/levels';
import { SubjectError } from '@lockholm/custody-rules/subject-name';
import type { Rating, Report, SubjectReport } from '../model/report.ts';
import { findActors } from './find-actors.ts';
import { type Evidence, LevelRater } from './level-rater.ts';
import { sameActorIn } from './main-parties.ts';
import { ratingOf } from './rating.ts';

export interface Condition {
  readonly text: string;
  /** Any name of a person, company or group that `custody ask` accepts, except those of users and roles. */
  readonly party: string;
  readonly limit: Level;
}

export interface Breach {
  readonly condition: string;
  readonly subject: string;
  readonly answer: string;
}

/** A condition is invalid. The message lists the valid values. */
export class ConditionError extends Error {
  override readonly name = 'ConditionError';
}

/** Parses `PARTY LEVEL`. The party may contain spaces. Throws ConditionError. */
export function parseCondition(text: string): Condition {
  const words = text.trim().split(/ +/);
  const limit = parseLevel(words.pop() ?? '');
  // Every answer is "No" or worse, so that condition would always hold.
  if (limit === undefined || limit === 'no' || words.length === 0)
    throw invalidCondition(
      text,
      `it must name who could read, and then one of ${levels.slice(0, -1).join(', ')}`,
    );
  return { text, party: words.join(' '), limit };
}

const invalidCondition = (text: string, why: string): ConditionError =>
  new ConditionError(
    `${JSON.stringify(text)} is not a valid condition: ${why.replace(/[^?]$/, '$&.')} An example: US government until-revoked`,
  );

/**
 * Returns each subject for which a condition holds. Throws ConditionError if a condition's party occurs in no
 * subject's results, because the check would otherwise pass without testing anything.
 */
export function breachesOf(
  { subjects, validAt }: Pick<Report, 'subjects' | 'validAt'>,
  conditions: readonly Condition[],
): readonly Breach[] {
  const groups = [...new Map(subjects.map((subject) => [subject.group, subject])).values()];
  return conditions.flatMap(({ text, party, limit }) => {
    const ratings = new Map(groups.map((subject) => [subject.group, rate(subject, validAt.time, party)]));
    const [first] = ratings.values();
    if (first instanceof SubjectError && ratings.values().every((each) => each instanceof SubjectError))
      throw invalidCondition(text, first.message);
    return subjects.flatMap((subject) => {
      const { name, group } = subject;
      const known = ratings.get(group);
      const rating =
        known === undefined || known instanceof SubjectError ? rateAbsent(subject, validAt.time) : known;
      ratings.set(group, rating);
      return failsLimit(rating.level, limit) ? { condition: text, subject: name, answer: rating.answer } : [];
    });
  });
}

const evidenceOf = ({ facts, factsInUse }: SubjectReport, at: string): Evidence => ({
  facts: { at, facts },
  factsInUse: factsInUse && { at, facts: factsInUse },
});

function rate(subject: SubjectReport, at: string, party: string): Rating | SubjectError {
  try {
    const { levelRater, actors } = findActors(evidenceOf(subject, at), subject.evaluated, party);
    return worstRating(levelRater, actors);
  } catch (error) {
    if (error instanceof SubjectError) return error;
    throw error;
  }
}

/**
 * Returns the answer for a party that has no connection with this subject. Such a party has the access of
 * `anybody` and of `any account`.
 */
function rateAbsent(subject: SubjectReport, at: string): Rating {
  const levelRater = new LevelRater(evidenceOf(subject, at), subject.evaluated);
  return worstRating(levelRater, [
    sameActorIn(levelRater.evaluation, { id: '', kind: '', parties: [], isOperators: false }),
  ]);
}

/**
 * Returns the worst answer among the actors, which are the people or groups that the condition's name
 * matches. "Not known" outranks "Yes, until revoked" here, because the party may have the key as well.
 */
function worstRating(levelRater: LevelRater, actors: readonly Actor[]): Rating {
  const worst = levelRater.placeWorst(actors).standing;
  const doubt = actors
    .flatMap((actor) => [levelRater.place(actor), levelRater.place(actor, 'M')])
    .find(({ level }) => level === 'not-known');
  return ratingOf(worst.level === 'permanently' ? worst : (doubt ?? worst));
}
