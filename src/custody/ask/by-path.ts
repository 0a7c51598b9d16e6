/** The parts of an answer that say how certain it is. */
import type { Actor } from '../actors.ts';
import { toIsoTime } from '../basis.ts';
import { type AccessPath, stepSentence } from '../collect/access-path.ts';
import type { AccessPeriod } from '../collect/exposures.ts';
import { ANYBODY, credentialName, HIDDEN_ACCOUNT } from '../collect/names.ts';
import { coversAny } from '../evaluate/coalition.ts';
import { goal, type Judged } from '../judge.ts';
import { capitalize, partyWords } from '../report/party-names.ts';
import type { Answer } from './answer.ts';

/** Explains a "Yes" by the actor's path through the API. It becomes "Possibly" if it rests on uncertain paths alone. */
export function explainByPath(
  judged: Judged,
  actor: Actor,
  paths: readonly AccessPath[],
  what: string,
): Partial<Answer> {
  const own = paths.filter(({ party }) => party === ANYBODY || actor.parties.includes(party));
  const path = own.find(({ isCertain }) => isCertain) ?? own[0];
  if (path === undefined) return {};
  const because =
    path.steps.map(stepSentence).join(' ') || 'The server runs with --dev, and checks no signature.';
  if (path.isCertain)
    return actor.kind === 'tenant' && path.steps.length === 1 ? { path } : { path, because };
  const uncertain = own.map(({ origin }) => credentialName(origin));
  const others = judged.now.clauses.filter(
    ({ facts }) => !facts.some((fact) => fact.fact === 'accepts' && uncertain.includes(fact.credential)),
  );
  if (coversAny(judged.classes.of(actor.parties), judged.solve(others).get(goal('U')) ?? [])) return {};
  return { path, because, answer: `Possibly: ${partyWords(actor.id)} may be able to read ${what}.` };
}

/** Explains a "Not known" about an account in a tenant's view, which cannot see whose users and roles a policy names. */
export function explainByHiddenPath(actor: Actor, paths: readonly AccessPath[]): Partial<Answer> {
  const path = paths.find(({ origin }) => origin === HIDDEN_ACCOUNT);
  if (path === undefined || actor.kind !== 'other-account' || actor.id === ANYBODY) return {};
  const steps = capitalize(path.steps.map(stepSentence).join(' '));
  return {
    because: `${steps} Only the operator’s report can say whether that includes ${partyWords(actor.id)}.`,
  };
}

/** Returns what a "No" assumes, and what it does not claim. */
export const limitsOfNo = ({ kind }: Actor): readonly string[] => [
  'This assumes true declarations, the shipped program, and no help from others, such as a lent access key or a presigned URL.',
  'It does not exclude that something was kept from memory while the data was in use, or from an unrecorded copy.',
  'It does not cover copies that a client made itself, or deleted copies that remain on the disk or in a backup.',
  ...(kind === 'authority' ? ['An authority can also ask another country for legal assistance.'] : []),
];

/** Whether the answer is "No" or "Not alone". */
export const isNegative = (ability: Answer['ability']): boolean =>
  ability === 'no' || ability === 'with others';

/** For "No" and "Not alone", returns until when the actor could read the server's memory, if it ever could. */
export function inUseNotes(
  { actor, ability, parties }: Answer,
  periods: readonly AccessPeriod[],
): readonly string[] {
  const last = periods.findLast(({ partiesWithAccess }) =>
    partiesWithAccess.some((party) => parties.includes(party)),
  );
  if (last === undefined || !isNegative(ability)) return [];
  const sight = `${partyWords(actor)} could see any data that was in use on the server`;
  return [
    last.to === undefined
      ? `Until now, ${sight}. It can see this data whenever it is used there.`
      : `Until ${toIsoTime(last.to)}, ${sight}.`,
  ];
}
