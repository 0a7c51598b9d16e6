/**
 * Finds the actor that a question names: a party by its declared name, a kind of actor in plain words (`hosting
 * company`), or an authority by its law. If no party of that kind is declared but there may be one, the answer
 * supposes one.
 */

import { nearest } from '../../core/did-you-mean.ts';
import { type Actor, actorsOf, UNDECLARED_LAW } from '../actors.ts';
import { assumed, withBasis } from '../basis.ts';
import { ANYBODY } from '../collect/names.ts';
import { type Facts, type FactWithoutBasis, factsOfKind } from '../facts.ts';
import { type Judged, judge, type Subject } from '../judge.ts';
import { SubjectError } from '../report/found-subject.ts';
import {
  actorWords,
  capitalize,
  joinWords,
  partyNames,
  UNDECLARED_AUTHORITY,
} from '../report/party-names.ts';
import { declaredLaws, partiesUnderLaw } from '../rules/authority.ts';
import { areSeparate } from './jurisdictions.ts';

export const UNDER_EVERY_LAW = 'Parties with no declared jurisdiction are assumed to be under every law.';

export interface FoundActors {
  readonly facts: Facts;
  readonly judged: Judged;
  /** Has several entries if the name is a kind that several parties share. */
  readonly actors: readonly Actor[];
  /** Notes about the party that the answer is about. */
  readonly notes: readonly string[];
  /** A warning, set if no party is declared to be under the requested law. A misspelled law must not yield "no". */
  readonly unsure?: string;
}

/** Returns the actors that `who` names. If there are none, it throws a SubjectError that suggests valid names. */
export function findActors(
  facts: Facts,
  subject: Subject,
  who: string,
  judged = judge(facts, subject),
): FoundActors {
  const all = actorsOf(judged);
  const name = normalizeName(who === 'any other authority' ? UNDECLARED_AUTHORITY : who);
  const kinds = kindsCalled(name);
  const byName = all.filter(
    (actor) =>
      normalizeName(actor.id) === name || (name.endsWith(')') && normalizeName(actorWords(actor)) === name),
  );
  const found = byName.length > 0 ? byName : all.filter(({ kind }) => kinds.includes(kind));
  const law = found.length === 0 ? lawIn(name) : undefined;
  if (law !== undefined) return { facts, judged, ...authority(judged, all, law) };
  const supposed = supposition(found.length === 0 ? kinds : found.map(({ kind }) => kind), found, facts);
  if (supposed === undefined && found.length === 0) {
    if (name === ANYBODY) return { facts, judged, actors: [outsider(ANYBODY)], notes: [] };
    if (kinds.includes('host-provider')) return { facts, judged, ...declaredProviders(judged, all) };
    throw unknownActor(who, all);
  }
  if (supposed === undefined) return { facts, judged, actors: found, notes: [] };
  const more = [...facts.facts, ...withBasis(assumed('the question'), ...supposed.facts)];
  const again = judge({ at: facts.at, facts: more }, subject);
  const ids = [...found.map(({ id }) => id), ...supposed.parties];
  const actors = actorsOf(again).filter(({ id }) => ids.includes(id));
  return { facts: { at: facts.at, facts: more }, judged: again, actors, notes: [supposed.note] };
}

/** An actor that has only what anybody has. */
const outsider = (id: string): Actor => ({ id, kind: id, parties: [], isOperators: false });

/** Returns the providers of the machines. If those are the administrators themselves, there is no hosting company. */
function declaredProviders(
  { world, parties }: Judged,
  all: readonly Actor[],
): Omit<FoundActors, 'facts' | 'judged'> {
  const others = world.each('provider').filter(({ party }) => parties.kind(party) !== 'root');
  const actors = all.filter(({ id }) => others.some(({ party }) => party === id));
  if (actors.length > 0) return { actors, notes: [] };
  return {
    actors: [outsider('host-provider')],
    notes: [
      'The machine is declared to belong to its administrators, with no hosting company. Ask about them too.',
    ],
  };
}

/** Normalises a name for comparison: ignores case, hyphens and a leading article. */
const normalizeName = (text: string): string =>
  text
    .toLowerCase()
    .replaceAll('’', "'")
    .replaceAll(/[\s_-]+/g, ' ')
    .trim()
    .replace(/^(?:an?|the|our|my|your|some) /, '');

const kindsCalled = (name: string): readonly string[] =>
  Object.entries(partyNames).flatMap(([kind, { called, role, also }]) =>
    [kind, called, role, ...also].some((words) => normalizeName(words) === name) ? [kind] : [],
  );

/** Whether `who` is a kind of actor. Such a name takes precedence over that of an account. */
export const isActorKind = (who: string): boolean => kindsCalled(normalizeName(who)).length > 0;

const AUTHORITY = /^(?:authority|authorities|government|court|police|agency|state)$/;
const lawForms = [
  /^(?<noun>\w+) under the law of (?<law>.+)$/,
  /^(?<noun>\w+) under (?<law>.+?)(?: law)?$/,
  /^(?<noun>authority): ?(?<law>.+)$/,
  /^(?:(?<law>.+) )?(?<noun>\w+)$/,
];

/** Extracts `us` from `authority under us law`. Returns '' for any authority, and undefined for other names. */
function lawIn(name: string): string | undefined {
  for (const form of lawForms) {
    const { noun = '', law = '' } = form.exec(name)?.groups ?? {};
    if (AUTHORITY.test(noun)) return law === 'any' ? '' : law;
  }
  return undefined;
}

function authority(
  judged: Judged,
  all: readonly Actor[],
  asked: string,
): Omit<FoundActors, 'facts' | 'judged'> {
  const authorities = all.filter(({ kind }) => kind === 'authority');
  const undeclared = authorities.filter(({ id }) => id === `authority:${UNDECLARED_LAW}`);
  const counted = undeclared.length === 0 ? [] : [UNDER_EVERY_LAW];
  if (asked === '') return { actors: authorities, notes: counted };
  const declared = declaredLaws(judged.world);
  const known = declared.find((law) => normalizeName(law) === asked);
  const law = known ?? (asked.length <= 3 ? asked.toUpperCase() : capitalize(asked));
  const actor = authorityUnder(judged, law);
  const isUnsure = known === undefined && !declared.every((other) => areSeparate(asked, other));
  const none = `Nobody is declared to be under ${law} law; the declared jurisdictions are ${joinWords(declared)}.`;
  return { actors: [actor], notes: counted, ...(isUnsure && { unsure: none }) };
}

/** Returns the authority under a law: an actor made up of all the parties that it can compel. */
export const authorityUnder = ({ world, parties }: Judged, law: string): Actor => ({
  id: `authority:${law}`,
  kind: 'authority',
  parties: partiesUnderLaw(world, law).filter((party) => !parties.isSupposed(party)),
  isOperators: false,
});

interface Supposition {
  readonly parties: readonly string[];
  readonly facts: readonly FactWithoutBasis[];
  readonly note: string;
}

/**
 * Assumes a hosting or backup provider, which most servers have, if none is declared. A provider that is declared
 * without its machine is linked to the machine too, because the answer would otherwise be a false "no".
 */
function supposition(
  kinds: readonly string[],
  found: readonly Actor[],
  { facts }: Facts,
): Supposition | undefined {
  const parties = (kind: string) => (found.length === 0 ? [kind] : found.map(({ id }) => id));
  const declared = (kind: string): readonly FactWithoutBasis[] =>
    found.length === 0 ? [{ fact: 'party', party: kind, kind, owner: kind }] : [];
  if (kinds.includes('host-provider')) {
    const known = new Set(factsOfKind(facts, 'provider').map(({ host }) => host));
    const open = new Set(
      factsOfKind(facts, 'proc').flatMap(({ role, host = '' }) =>
        role === 'front' && !known.has(host) ? host : [],
      ),
    );
    if (open.size === 0) return undefined;
    const provides = parties('host-provider').flatMap((party) =>
      [...open].map((host): FactWithoutBasis => ({ fact: 'provider', party, host })),
    );
    return {
      parties: parties('host-provider'),
      facts: [...declared('host-provider'), ...provides],
      note: `Nobody declared who rents out ${[...open].join(', ')}: the answer assumes that they do.`,
    };
  }
  if (!kinds.includes('backup-provider') || found.length > 0) return undefined;
  const places = factsOfKind(facts, 'place').filter((place) => place.kind === 'backup');
  return {
    parties: ['backup-provider'],
    facts: [
      ...declared('backup-provider'),
      ...places.map(({ place }): FactWithoutBasis => ({ fact: 'reader', party: 'backup-provider', place })),
    ],
    note: 'Nobody declared who keeps the backups: this is about whoever does.',
  };
}

function unknownActor(who: string, all: readonly Actor[]): SubjectError {
  const names = [...new Set([...all.map(actorWords), partyNames['host-provider'].called])];
  // Short names get no suggestion, because changing two letters gives an unrelated name.
  const [best] = who.length < 4 ? [] : nearest(normalizeName(who), names.map(normalizeName));
  if (best !== undefined)
    return new SubjectError(
      `nobody here is called ${JSON.stringify(who)}. Did you mean ${JSON.stringify(best)}?`,
    );
  return new SubjectError(
    `nobody here is called ${JSON.stringify(who)}. Ask about ${joinWords(names, 'or')}; or about an authority under a law, such as "US authority"`,
  );
}
