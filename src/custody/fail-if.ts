/**
 * The conditions of `--fail-if`: `ACTOR QUESTION ANSWER` (docs/reference/custody.md, "Checks"). A condition holds if the verdict
 * is the given answer or a worse one, now or after the next start. An unknown verdict counts as `alone`.
 */
import { partyKinds } from './facts.ts';
import type { Question } from './judge.ts';
import type { Report, RowReport, VerdictReport } from './report/report.ts';

export interface Condition {
  readonly text: string;
  readonly actor: string;
  readonly question: Question;
  readonly answer: string;
}

export interface Breach {
  readonly condition: string;
  readonly subject: string;
  readonly actor: string;
  readonly verdict: string;
}

/** A condition is invalid. The message lists the valid values. */
export class ConditionError extends Error {
  override readonly name = 'ConditionError';
}

const questionWords: Readonly<Record<string, Question>> = { material: 'M', use: 'U', plaintext: 'P' };
const LETTERS = ['O', 'K', 'H', 'X', 'T'];

const answers: Readonly<Record<string, (verdict: VerdictReport) => boolean>> = {
  alone: (verdict) => isAlone(verdict),
  approvals: (verdict) => isAlone(verdict) || verdict.ways.some(({ approvals }) => approvals !== undefined),
  anybody: ({ answer }) => answer !== 'nobody on record',
};

const isAlone = ({ answer, notKnown }: VerdictReport): boolean => answer === 'alone' || notKnown === true;

/** Matches a verdict in which the actor needs no helpers other than those with these letters. */
const needsOnly =
  (letters: readonly string[]) =>
  (verdict: VerdictReport): boolean =>
    isAlone(verdict) ||
    verdict.ways.some(({ needs }) => needs.every(({ letter }) => letters.includes(letter)));

function holdsFor(answer: string): ((verdict: VerdictReport) => boolean) | undefined {
  const known = Object.hasOwn(answers, answer) ? answers[answer] : undefined;
  if (known !== undefined || !answer.startsWith('needs-')) return known;
  const letters = answer.slice('needs-'.length).split('+');
  return letters.every((letter) => LETTERS.includes(letter)) ? needsOnly(letters) : undefined;
}

/** Parses `ACTOR QUESTION ANSWER`. The actor may contain spaces. Throws ConditionError. */
export function parseCondition(text: string): Condition {
  const match = /^(\S+(?: +\S+)*?) +(\S+) +(\S+)$/.exec(text.trim());
  const [, actor = '', word = '', answer = ''] = match ?? [];
  const question = Object.hasOwn(questionWords, word) ? questionWords[word] : undefined;
  if (match === null) throw invalidCondition(text, 'a condition has three words: ACTOR QUESTION ANSWER');
  if (question === undefined)
    throw invalidCondition(text, `QUESTION must be one of ${Object.keys(questionWords).join(', ')}`);
  if (holdsFor(answer) === undefined)
    throw invalidCondition(
      text,
      `ANSWER must be one of ${Object.keys(answers).join(', ')}, or needs- with letters of ${LETTERS.join(', ')} joined by +`,
    );
  return { text, actor, question, answer };
}

const invalidCondition = (text: string, why: string): ConditionError =>
  new ConditionError(
    `${JSON.stringify(text)} is not a valid condition: ${why}. An example: operator-as-one material alone`,
  );

/**
 * Returns each subject and actor for which a condition holds. Throws ConditionError if a condition's actor is not in
 * the report, because the check would otherwise pass without testing anything.
 */
export function breachesOf(
  { subjects }: Pick<Report, 'subjects'>,
  conditions: readonly Condition[],
): readonly Breach[] {
  return conditions.flatMap((condition) => {
    const rows = subjects.flatMap(({ name, rows: all }) =>
      all.filter((row) => isActor(row, condition.actor)).map((row) => ({ name, row })),
    );
    if (rows.length === 0 && subjects.length > 0)
      throw noActor(
        condition,
        subjects.flatMap((subject) => subject.rows),
      );
    return rows.flatMap(({ name, row }) => breach(condition, name, row));
  });
}

const isActor = ({ actor: { id, kind } }: RowReport, word: string): boolean => id === word || kind === word;

function breach(condition: Condition, subject: string, { actor, cells }: RowReport): readonly Breach[] {
  const cell = cells[condition.question];
  const holds = holdsFor(condition.answer);
  const found = [cell, ...(cell.fromNextStart ? [cell.fromNextStart] : [])].find((verdict) =>
    holds?.(verdict),
  );
  return found === undefined
    ? []
    : [{ condition: condition.text, subject, actor: actor.id, verdict: found.text }];
}

function noActor({ text, actor }: Condition, rows: readonly RowReport[]): ConditionError {
  const kinds: readonly string[] = partyKinds;
  const ids = [...new Set(rows.map((row) => row.actor.id))].sort().join(', ');
  const why = kinds.includes(actor)
    ? `nobody of kind ${actor} is declared, so there is nothing to check`
    : `the report has no actor ${actor}; it has ${ids}`;
  return invalidCondition(text, why);
}
