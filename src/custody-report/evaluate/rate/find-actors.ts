/**
 * Resolves the name in a custody question to "actors": the people, companies or groups whose access is
 * evaluated. The name can be a party (a person or company) that the operator has declared, a role in plain
 * words (`hosting company`), or a government (`US government`). If the question names a role that is not
 * declared but may exist, such a party is assumed.
 */

import { nearest } from '@lockholm/base/text/did-you-mean';
import {
  type Actor,
  actorsOf,
  declaredJurisdictions,
  governmentUnder,
  UNDECLARED_JURISDICTION,
} from '@lockholm/custody-rules/actors';
import { assumed, withBasis } from '@lockholm/custody-rules/basis';
import type { Evaluation, Subject } from '@lockholm/custody-rules/evaluate-facts';
import {
  type Fact,
  type Facts,
  type FactWithoutBasis,
  factsOfKind,
  TENANT,
} from '@lockholm/custody-rules/facts';
import { parseJurisdiction, unknownJurisdiction } from '@lockholm/custody-rules/jurisdictions';
import { ANYBODY } from '@lockholm/custody-rules/names';
import { actorText, OPERATOR_AS_ONE, partyNames, partyText } from '@lockholm/custody-rules/party-names';
import { SubjectError } from '@lockholm/custody-rules/subject-name';
import { jointGroups } from '../model/groups.ts';
import { type Evidence, LevelRater, withFacts } from './level-rater.ts';
import { jointActor, mainParties } from './main-parties.ts';

const UNDER_EVERY_JURISDICTION =
  'Anyone with no declared jurisdiction is assumed to be subject to every jurisdiction.';

export interface FoundActors {
  /** Computes the answer for any of the actors. */
  readonly levelRater: LevelRater;
  /** The matching actors. There is at least one, and there are several if the name is a shared role. */
  readonly actors: readonly Actor[];
  /** The facts (inputs of the custody rules) that the question assumes, such as a hosting company. */
  readonly supposed: readonly Fact[];
  /** Notes about the party that the answer is about. */
  readonly notes: readonly string[];
}

/**
 * Returns the actors that `who` names. If there are none, it throws a SubjectError that suggests valid names.
 */
export function findActors(evidence: Evidence, subject: Subject, who: string): FoundActors {
  const levelRater = new LevelRater(evidence, subject);
  const name = normalizeName(who);
  const kinds = kindsCalled(name);
  const found = actorsCalled(levelRater.evaluation, name, kinds);
  const supposed = simulation(
    found.length === 0 ? kinds : found.map(({ kind }) => kind),
    found,
    evidence.facts,
  );
  if (supposed === undefined)
    return {
      levelRater,
      supposed: [],
      ...(found.length > 0 ? { actors: found, notes: [] } : otherActors(levelRater.evaluation, who)),
    };
  const more = withBasis(assumed('the question'), ...supposed.facts);
  const simulatedLevelRater = new LevelRater(
    withFacts(evidence, (facts) => [...facts, ...more]),
    subject,
  );
  const ids = [...found.map(({ id }) => id), ...supposed.parties];
  const actors = actorsOf(simulatedLevelRater.evaluation).filter(({ id }) => ids.includes(id));
  return { levelRater: simulatedLevelRater, actors, supposed: more, notes: [supposed.note] };
}

/**
 * Returns the parties with this name or, if there are none, those of these kinds. Governments are not among
 * them.
 */
function actorsCalled(evaluation: Evaluation, name: string, kinds: readonly string[]): readonly Actor[] {
  const all = [
    ...jointGroups.map((group) => jointActor(evaluation, group)),
    ...actorsOf(evaluation).filter(({ kind }) => kind !== 'authority'),
  ];
  const byName = all.filter((actor) => normalizeName(actor.id) === name || isNameWithRole(actor, name));
  return byName.length > 0 ? byName : all.filter(({ kind }) => kinds.includes(kind));
}

/** Whether the name has the form `NAME (ROLE)`, with any of the words for the actor's kind as the role. */
function isNameWithRole({ id, kind }: Actor, name: string): boolean {
  const start = `${normalizeName(id)} (`;
  const role = name.startsWith(start) && name.endsWith(')') ? name.slice(start.length, -1) : undefined;
  return role !== undefined && kindsCalled(normalizeName(role)).includes(kind);
}

type ActorsWithNotes = Pick<FoundActors, 'actors' | 'notes'>;

/** Finds the actors that are not parties in the facts, such as governments and `anybody`. */
function otherActors(evaluation: Evaluation, who: string): ActorsWithNotes {
  const name = normalizeName(who);
  const kinds = kindsCalled(name);
  const jurisdiction = jurisdictionIn(name);
  const all = actorsOf(evaluation);
  if (jurisdiction !== undefined) return governments(evaluation, jurisdiction);
  if (name === ANYBODY) return { actors: [outsider(ANYBODY)], notes: [] };
  if (kinds.includes('host-provider')) return declaredProviders(evaluation, all);
  const you = all.filter(({ kind }) => kind === TENANT);
  if (kinds.includes(OPERATOR_AS_ONE) && you.length > 0)
    return { actors: you, notes: ['You run this server.'] };
  throw unknownActor(who, [...mainParties(evaluation), ...all]);
}

/** Returns an actor that has only public access. */
const outsider = (id: string): Actor => ({ id, kind: id, parties: [], isOperators: false });

/**
 * Returns the providers of the machines. If the machines belong to their administrators, returns a hosting
 * provider without any access.
 */
function declaredProviders({ world, parties }: Evaluation, all: readonly Actor[]): ActorsWithNotes {
  const others = world
    .each('provider')
    .filter(({ party }) => !['root', TENANT].includes(parties.kind(party)));
  const actors = all.filter(({ id }) => others.some(({ party }) => party === id));
  if (actors.length > 0) return { actors, notes: [] };
  return {
    actors: [outsider('host-provider')],
    notes: [
      'The machine is declared to stand on its administrators’ premises, with no hosting provider. Ask about them too.',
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
const jurisdictionForms = [
  /^(?<noun>\w+) (?:under the law of|in the|of the|of) (?<jurisdiction>.+)$/,
  /^(?<noun>\w+) under (?<jurisdiction>.+?)(?: law)?$/,
  /^(?<noun>authority): ?(?<jurisdiction>.+)$/,
  /^(?:(?<jurisdiction>.+) )?(?<noun>\w+)$/,
];

/**
 * Extracts the jurisdiction from a government's name: `us` from `us government`. Returns '' for any
 * government, and undefined for other names.
 */
function jurisdictionIn(name: string): string | undefined {
  for (const form of jurisdictionForms) {
    const { noun = '', jurisdiction = '' } = form.exec(name)?.groups ?? {};
    if (AUTHORITY.test(noun))
      return jurisdiction === 'any'
        ? ''
        : jurisdiction === 'any other'
          ? UNDECLARED_JURISDICTION
          : jurisdiction;
  }
  return undefined;
}

/**
 * Returns the governments that were asked about. Throws SubjectError for an unknown jurisdiction, because a
 * misspelled one must not yield "No".
 */
function governments(evaluation: Evaluation, asked: string): ActorsWithNotes {
  const jurisdiction = asked === UNDECLARED_JURISDICTION ? asked : parseJurisdiction(asked);
  if (jurisdiction === undefined && asked !== '') throw new SubjectError(unknownJurisdiction(asked));
  const jurisdictions =
    jurisdiction === undefined
      ? [...declaredJurisdictions(evaluation.world), UNDECLARED_JURISDICTION]
      : [jurisdiction];
  const notes =
    governmentUnder(evaluation, UNDECLARED_JURISDICTION).parties.length > 0 ? [UNDER_EVERY_JURISDICTION] : [];
  return { actors: jurisdictions.map((each) => governmentUnder(evaluation, each)), notes };
}

interface Simulation {
  readonly parties: readonly string[];
  readonly facts: readonly FactWithoutBasis[];
  readonly note: string;
}

/**
 * If the question is about a hosting or backup provider and none is declared, returns facts that assume such
 * a provider, because most servers have one. A provider that is declared without its machine is linked to the
 * machine too, because the answer would otherwise be a false "No".
 */
function simulation(
  kinds: readonly string[],
  found: readonly Actor[],
  { facts }: Facts,
): Simulation | undefined {
  const parties = (kind: string) => (found.length === 0 ? [kind] : found.map(({ id }) => id));
  const declared = (kind: string): readonly FactWithoutBasis[] =>
    found.length === 0 ? [{ fact: 'party', party: kind, kind, owner: kind }] : [];
  if (kinds.includes('host-provider')) {
    const known = new Set(factsOfKind(facts, 'provider').map(({ host }) => host));
    const open = new Set(
      factsOfKind(facts, 'proc').flatMap(({ role, host = '' }) =>
        role === 'api-process' && !known.has(host) ? host : [],
      ),
    );
    if (open.size === 0) return undefined;
    const provides = parties('host-provider').flatMap((party) =>
      [...open].map((host): FactWithoutBasis => ({ fact: 'provider', party, host })),
    );
    return {
      parties: parties('host-provider'),
      facts: [...declared('host-provider'), ...provides],
      note: `No hosting provider is declared for ${[...open].join(', ')}, so the answer assumes that there is one.`,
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
    note: 'No backup provider is declared, so the answer is about anyone who stores the backups.',
  };
}

function unknownActor(who: string, all: readonly Actor[]): SubjectError {
  const names = [...new Set([...all.map(actorText), partyText('host-provider')])];
  // Suggest the short names of the groups too, because the documentation uses them. An input of under four
  // letters gets no suggestion, because changing two letters gives an unrelated name.
  const known = [...jointGroups, ...names];
  const [near] = who.length < 4 ? [] : nearest(normalizeName(who), known.map(normalizeName));
  const jurisdiction = parseJurisdiction(normalizeName(who));
  const best = jurisdiction
    ? `${jurisdiction} government`
    : known.find((name) => normalizeName(name) === near)?.replace(/^(?:an?|the) /, '');
  if (best !== undefined)
    return new SubjectError(
      `nobody here is called ${JSON.stringify(who)}. Did you mean ${JSON.stringify(best)}?`,
    );
  return new SubjectError(
    `nobody here is called ${JSON.stringify(who)}. Ask about ${jointGroups.join(', ')}, or a government such as "US government". The report lists all other names under "All parties": lockholm custody report --html FILE`,
  );
}
