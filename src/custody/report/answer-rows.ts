/** The rows of a subject as page and terminal show them: who, whether it can read it, who would notice. */
import { actorWords, joinWords, tenantKinds, UNDECLARED_AUTHORITY } from './party-names.ts';
import { type Ability, abilities, readAccessOf } from './read-access.ts';
import type { RowReport } from './report.ts';
import { accessWords, noticedWords } from './verdict-words.ts';

export interface AnswerRow {
  readonly who: string;
  /** Whether the actor owns the keys, and so is meant to have access. */
  readonly isOwner: boolean;
  readonly ability: Ability;
  readonly answer: string;
  readonly noticed: string;
}

const MAX_NAMES = 3;

/**
 * Returns the rows with the most capable actors first and the tenant's parties last. The tenant's parties without
 * access are omitted. Actors of the same kind with the same answer share a row.
 */
export function answerRows(rows: readonly RowReport[]): readonly AnswerRow[] {
  const rowsWithAccess = rows.map(({ actor, cells }) => {
    const access = readAccessOf(cells);
    const isOwner = tenantKinds.includes(actor.kind);
    const words = { answer: accessWords(access), noticed: isOwner ? '' : noticedWords(access) };
    return { actor, isOwner, ability: access.ability, ...words };
  });
  const together = Map.groupBy(rowsWithAccess, ({ actor, answer, noticed }) =>
    JSON.stringify([actor.kind, answer, noticed]),
  );
  const merged = [...together.values()].flatMap((same) => {
    const [first] = same;
    if (first === undefined) return [];
    const { actor: _, ...answer } = first;
    return [{ who: namesOf(same.map(({ actor }) => whoWords(actor, rows))), ...answer }];
  });
  return merged
    .filter(({ isOwner, ability }) => !isOwner || ability !== 'no')
    .toSorted((a, b) => sortRank(a) - sortRank(b));
}

const sortRank = ({ isOwner, ability }: AnswerRow): number =>
  (isOwner ? abilities.length : 0) + abilities.indexOf(ability);

/** Returns an actor's label. "Any authority" becomes "any other authority" if specific ones are listed too. */
const whoWords = (actor: RowReport['actor'], rows: readonly RowReport[]): string =>
  actor.id === UNDECLARED_AUTHORITY && rows.filter((row) => row.actor.kind === 'authority').length > 1
    ? 'any other authority'
    : actorWords(actor);

/** Joins names and abbreviates a long list: `a, b, c and 77 more`. */
export function namesOf(names: readonly string[], max = MAX_NAMES): string {
  const more = names.length - max;
  return joinWords(more > 1 ? [...names.slice(0, max), `${more} more`] : names);
}
