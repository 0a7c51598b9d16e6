/** The sentences that open a report with its main finding. */
import { quoteForShell } from '../../core/printable.ts';
import {
  actorWords,
  capitalize,
  joinWords,
  OPERATOR_AS_ONE,
  partyWords,
  tenantKinds,
} from './party-names.ts';
import { type Ability, type ReadAccess, readAccessOf } from './read-access.ts';
import type { RowReport, SubjectReport } from './report.ts';
import { othersWords } from './verdict-words.ts';

/** States whether the operator can read the subject, who would notice, and who else can read it without help. */
export function headline({ rows }: Pick<SubjectReport, 'rows'>): readonly string[] {
  const operator = rows.find(({ actor }) => actor.id === OPERATOR_AS_ONE);
  if (operator === undefined) return [];
  const access = readAccessOf(operator.cells);
  return [
    [readAccessSentence(OPERATOR_AS_ONE, access), ...detectionSentences(access)].join(' '),
    ...others(rows, operator, access),
    ...unknown(rows, access),
  ];
}

/** Returns a sentence such as `Whoever runs this server can read it only together with you.` */
function readAccessSentence(actor: string, { ability, by, ways }: ReadAccess, what = 'it'): string {
  const who = capitalize(partyWords(actor));
  switch (ability) {
    case 'yes':
      if (by === 'M') return `${who} can read ${what}, and any copy of it.`;
      return by === 'U'
        ? `${who} can read ${what} for as long as the key is usable, but cannot take the key away.`
        : `${who} can read ${what} only as it passes through.`;
    case 'after restart':
      return `${who} can read ${what} from the next restart on, by changing the software that starts then.`;
    case 'not known':
      return `It is not known whether ${partyWords(actor)} can read ${what}.`;
    case 'with others':
      return `${who} can read ${what} only together with ${othersWords(ways)}.`;
    case 'no':
      return `${who} cannot read ${what}.`;
  }
}

export const ONLY_IN_LOG = 'Only the server’s own log would show it.';

/** Returns a sentence about who would notice, or none if the answer is "no" or "not known". */
export function detectionSentences({ ability, seenBy }: ReadAccess): readonly string[] {
  if (ability === 'no' || ability === 'not known') return [];
  if (seenBy === 'nobody') return ['Nobody would notice.'];
  if (seenBy === 'the tenant independently') return ['You would notice.'];
  return seenBy === undefined ? ['It cannot happen without you.'] : [ONLY_IN_LOG];
}

/** Warns if an unknown party may have the material, because it was imported from or exported to an unknown place. */
const unknown = (rows: readonly RowReport[], { ability }: ReadAccess): readonly string[] =>
  ability === 'not known' || rows.some(({ cells: { M } }) => M.notKnown)
    ? ['Somebody unknown may have the key as well: nobody recorded who had it before.']
    : [];

/** Names the actors besides the operator and the tenant that can read the data alone. Declared parties come first. */
function others(rows: readonly RowReport[], operator: RowReport, first: ReadAccess): readonly string[] {
  const able = rows.filter(
    ({ actor: { kind, parties }, cells }) =>
      !parties.every((party) => operator.actor.parties.includes(party)) &&
      !tenantKinds.includes(kind) &&
      readAccessOf(cells).ability === 'yes',
  );
  if (able.length === 0) return [];
  const names = able.toSorted(declaredFirst).map(({ actor }) => actorWords(actor));
  const all = joinWords(names);
  return [first.ability === 'yes' ? `So can ${all}.` : `Without help, ${all} can.`];
}

const declaredFirst = (a: RowReport, b: RowReport): number => Number(isDeclared(b)) - Number(isDeclared(a));
const isDeclared = ({ actor: { id, kind } }: RowReport): boolean => id !== kind && kind !== 'authority';

/** Summarises several subjects: for how many of them the party that runs the server can read the data. */
export function summary(subjects: readonly Pick<SubjectReport, 'rows'>[]): string {
  const operators = subjects.flatMap(({ rows }) => rows.filter(({ actor }) => actor.id === OPERATOR_AS_ONE));
  const count = (...wanted: readonly Ability[]) =>
    operators.filter(({ cells }) => wanted.includes(readAccessOf(cells).ability)).length;
  const [later, together, unknown] = [count('after restart'), count('with others'), count('not known')];
  return [
    `${capitalize(partyWords(OPERATOR_AS_ONE))} can read ${count('yes') || 'none'} of ${operators.length} keys, buckets and clusters without help.`,
    ...(later === 0 ? [] : [`${later} only from the next restart on.`]),
    ...(together === 0 ? [] : [`${together} only together with others.`]),
    ...(unknown === 0 ? [] : [`For ${unknown}, the answer is not known.`]),
  ].join(' ');
}

/** Names the command that gives advice, if the operator can read the subject. */
export const adviceHint = ({ rows, name }: SubjectReport): readonly string[] =>
  rows.some(
    ({ actor, cells }) =>
      actor.id === OPERATOR_AS_ONE && !['no', 'with others'].includes(readAccessOf(cells).ability),
  )
    ? [`For the steps that would stop it: lockholm custody ask operator ${quoteForShell(name)}`]
    : [];
