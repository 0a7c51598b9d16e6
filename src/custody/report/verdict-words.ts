/** Answers in plain words, for page and terminal. The letters of the JSON appear in neither. */
import type { NoticedBy, Way } from '../answers.ts';
import type { Letter } from '../parties.ts';
import { joinWords, partyWords } from './party-names.ts';
import { type ReadAccess, readAccessBy } from './read-access.ts';
import type { CellReport } from './report.ts';

const byWhat = {
  M: 'yes, has the key',
  U: 'yes, can have it decrypted',
  P: 'yes, sees plaintext',
} as const;

/** Returns the text of a table cell, such as `yes, has the key` or `only with you`. */
export function accessWords({ ability, by, ways }: ReadAccess): string {
  switch (ability) {
    case 'yes':
      return byWhat[by];
    case 'after restart':
      return 'from the next restart on';
    case 'with others':
      return `only with ${othersWords(ways)}`;
    default:
      return ability;
  }
}

/** Like `accessWords`, for a narrow cell. Helpers are named only if their names are short. */
export function shortWords(access: ReadAccess): string {
  if (access.ability === 'yes') return 'yes';
  const words = accessWords(access);
  return access.ability === 'with others' && words.length > SHORT ? 'only with others' : words;
}
const SHORT = 16;

/** The words for one question alone. */
export const cellWords = (cell: CellReport): string => shortWords(readAccessBy(cell, 'M'));

const noticed: Readonly<Record<NoticedBy, string>> = {
  nobody: 'nobody',
  "the operator's log only": 'the server’s log',
  'the tenant independently': 'you',
};

/** Returns who would notice, or '' if the answer is "no" or "not known". */
export function noticedWords({ ability, seenBy }: ReadAccess): string {
  if (ability === 'no' || ability === 'not known') return '';
  return seenBy === undefined ? 'you take part' : noticed[seenBy];
}

/** Describes the minimal sets of helpers, such as `you` or `the seal’s keeper, and you or Ann`. */
export function othersWords(ways: readonly Way[]): string {
  const sets = ways.map((way) => new Set(wayWords(way)));
  const smallest = sets.filter(
    (set) => !sets.some((other) => other.size < set.size && other.isSubsetOf(set)),
  );
  const always = smallest.reduce((common, set) => common.intersection(set), smallest[0] ?? new Set<string>());
  const either = smallest.map((set) => joinWords([...set.difference(always)].sort()));
  const choice = joinWords(
    [...new Set(either)].filter((words) => words !== ''),
    'or',
  );
  if (always.size === 0 || choice === '') return choice || joinWords([...always].sort());
  return `${joinWords([...always].sort())}, and ${choice}`;
}

function wayWords({ needs, approvals }: Way): readonly string[] {
  if (approvals !== undefined) return [`${approvals.k} of ${approvals.of.length} approvers`];
  return needs.map(({ letter, count, of }) =>
    of.length > 1 ? `${count} of ${of.map(partyWords).join(', ')}` : needWords(letter, of[0] ?? ''),
  );
}

/**
 * The report shows everyone who acts for the server, or for the tenant, as one party, unless a party was declared
 * by name.
 */
function needWords(letter: Letter, party: string): string {
  const words = partyWords(party);
  if (words === party) return party;
  if (letter === 'O') return 'the server’s administrator';
  return letter === 'T' ? 'you' : words;
}
