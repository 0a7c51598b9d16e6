/**
 * Finds what would stop an actor. Each remedy is applied to the facts and re-evaluated, so the rules confirm all
 * advice.
 */

import { type Actor, actorsOf } from '../actors.ts';
import { assumed, withBasis } from '../basis.ts';
import { SEAL } from '../collect/names.ts';
import { TooManyWays } from '../evaluate/fixpoint.ts';
import {
  CLEAR,
  type Fact,
  type FactOf,
  type Facts,
  type FactWithoutBasis,
  factsOfKind,
  TENANT,
} from '../facts.ts';
import { type Judged, judge, type Question, type Subject } from '../judge.ts';
import { cell } from '../report/cell.ts';
import { joinWords, OPERATOR_AS_ONE } from '../report/party-names.ts';
import { type ReadAccess, readAccessOf } from '../report/read-access.ts';
import type { SubjectReport } from '../report/report.ts';
import { verdictsOf } from '../table.ts';
import { authorityUnder } from './find-actors.ts';

interface Remedy {
  readonly what: string;
  readonly change: (facts: readonly Fact[]) => readonly Fact[];
}

const supposed = assumed('the remedy that is tried');

/**
 * Remedies that keep the existing keys and server. The cheapest is last, because unneeded ones are dropped in order.
 */
const remedies: readonly Remedy[] = [
  {
    what: 'rent a machine whose memory its provider cannot read',
    change: (facts) => [
      ...facts,
      ...[...new Set(factsOfKind(facts, 'provider').map(({ host }) => host))].flatMap((host) =>
        withBasis(supposed, { fact: 'sealedmem', host }),
      ),
    ],
  },
  {
    what: 'let no new software start without your consent',
    change: (facts) => facts.map((fact) => (fact.fact === 'chooses' ? { ...fact, mode: 'tenant' } : fact)),
  },
  {
    what: 'move the credentials file out of the data folder',
    change: (facts) =>
      facts.filter(
        (fact) => !(fact.fact === 'stored' && fact.under === CLEAR && fact.secret.startsWith('credential:')),
      ),
  },
  { what: 'take the seal out of the machine after each start', change: withoutSeal },
  { what: 'keep the seal on another disk than the data', change: sealOnOtherDisk },
];

/** Describes a minimal set of remedies that stops the actor, falling back to HSMs on the tenant's own machine. */
export function remedySentence(facts: Facts, subject: Subject, actor: Actor): string {
  if (actor.kind === 'tenant') return 'There is nothing to stop.';
  const isStopped = (changed: readonly Fact[], about = subject) => {
    const judged = judge({ at: facts.at, facts: changed }, about);
    const same = sameActor(judged, actor);
    return same === undefined || !isAble(readAccessOfActor(judged, same));
  };
  const apply = (some: readonly Remedy[]) =>
    some.reduce<readonly Fact[]>((changed, { change }) => change(changed), facts.facts);
  if (isStopped(apply(remedies))) {
    const needed = remedies.reduce<readonly Remedy[]>((kept, remedy) => {
      const without = kept.filter((other) => other !== remedy);
      return isStopped(apply(without)) ? without : kept;
    }, remedies);
    return `To stop it, ${joinWords(needed.map(({ what }) => what))}.`;
  }
  if (isStopped(inOwnHsms(facts.facts), { key: OWN_KEY }))
    return 'To stop it, encrypt under a new key in HSMs on a machine of your own, and disconnect them when nobody needs the data.';
  if (isStopped(underOtherLaw(inOwnHsms(facts.facts)), { key: OWN_KEY }))
    return 'HSMs on a machine of your own would stop it, but only if you are under another law yourself.';
  return 'Nothing technical would stop it.';
}

/** Returns the remedies against the party that runs the server, for a report. Empty if it cannot read the data. */
export function remediesAgainstOperator(
  { rows, facts, judged }: SubjectReport,
  at: string,
): readonly string[] {
  const operator = rows.find(({ actor }) => actor.id === OPERATOR_AS_ONE);
  if (operator === undefined || !isAble(readAccessOf(operator.cells))) return [];
  try {
    return [remedySentence({ at, facts }, judged, { ...operator.actor, isOperators: true })];
  } catch (error) {
    if (error instanceof TooManyWays) return [];
    throw error;
  }
}

const isAble = ({ ability }: ReadAccess): boolean => ability !== 'with others' && ability !== 'no';

/** Finds the actor again after a remedy. Returns undefined if the remedy removed it. */
const sameActor = (judged: Judged, { id, kind }: Actor): Actor | undefined =>
  kind === 'authority'
    ? authorityUnder(judged, id.slice('authority:'.length))
    : actorsOf(judged).find((each) => each.id === id);

/** Evaluates all three questions for an actor, and combines them into one answer. */
export function readAccessOfActor(judged: Judged, actor: Actor): ReadAccess {
  const verdicts = verdictsOf(judged);
  const of = (question: Question) => cell(verdicts(actor, question), actor);
  return readAccessOf({ M: of('M'), U: of('U'), P: of('P') });
}

const isOpenSeal = (fact: Fact): fact is FactOf<'stored'> =>
  fact.fact === 'stored' &&
  fact.under === CLEAR &&
  (fact.secret === SEAL || fact.secret.startsWith(`${SEAL}:`));

function withoutSeal(facts: readonly Fact[]): readonly Fact[] {
  return facts.filter((fact) => !isOpenSeal(fact));
}

/** Everyone who can read the old place can read the new one, except a thief of the data's disk. */
function sealOnOtherDisk(facts: readonly Fact[]): readonly Fact[] {
  const old = new Set(facts.filter(isOpenSeal).map(({ place }) => place));
  const moved = (place: string) => `${place} on another disk`;
  return facts.flatMap((fact): readonly Fact[] => {
    if (isOpenSeal(fact)) return [{ ...fact, place: moved(fact.place) }];
    const isMoved = (fact.fact === 'place' || fact.fact === 'reader') && old.has(fact.place);
    if (!isMoved || (fact.fact === 'reader' && fact.party === 'thief-of-disk')) return [fact];
    return [fact, { ...fact, place: moved(fact.place) }];
  });
}

const OWN_KEY = 'a key in HSMs of your own';
const OWN_MACHINE = 'a machine of your own';

/** Puts the tenant under a fictitious law, beyond the reach of any authority that a question can name. */
const underOtherLaw = (facts: readonly Fact[]): readonly Fact[] => [
  ...facts.filter((fact) => !(fact.fact === 'law' && tenantsIn(facts).includes(fact.party))),
  ...tenantsIn(facts).flatMap((party) => withBasis(supposed, { fact: 'law', party, law: 'another law' })),
];

const tenantsIn = (facts: readonly Fact[]): readonly string[] =>
  factsOfKind(facts, 'party').flatMap(({ party, owner }) => (owner === TENANT ? [party] : []));

/** Worked case 5s of docs/custody.md: the same people, and a key that lives on the tenant's machine alone. */
function inOwnHsms(facts: readonly Fact[]): readonly Fact[] {
  const people = facts.filter(({ fact }) => fact === 'party' || fact === 'law');
  const tenants = factsOfKind(facts, 'party').filter(
    ({ kind, owner }) => kind === 'tenant' && owner === TENANT,
  );
  const [hsm, material, unlock, store] = ['own HSM', 'own material', 'own unlock code', 'own HSM files'];
  const own: readonly FactWithoutBasis[] = [
    { fact: 'proc', process: hsm, role: 'hsm', host: OWN_MACHINE, user: hsm, state: 'run' },
    { fact: 'place', place: store, kind: 'hsm', host: OWN_MACHINE },
    { fact: 'material', key: OWN_KEY, material },
    { fact: 'came', material, from: 'inside' },
    { fact: 'mem', process: hsm, secret: material },
    { fact: 'live', process: hsm, key: OWN_KEY },
    { fact: 'stored', secret: material, place: store, under: unlock },
    ...tenants.flatMap(({ party }): readonly FactWithoutBasis[] => [
      { fact: 'root', party, host: OWN_MACHINE },
      { fact: 'keeper', party, secret: unlock },
    ]),
  ];
  return [...people, ...withBasis(supposed, ...own)];
}
