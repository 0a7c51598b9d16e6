/** Lists the actors that one can ask about, each with its answer. */

import type { Reader, ReaderGroup } from '../../core/shapes/lockholm.ts';
import { type Actor, actorsOf } from '../actors.ts';
import { findActors } from '../ask/find-actors.ts';
import { ANYBODY } from '../collect/names.ts';
import type { Facts } from '../facts.ts';
import { type Judged, judge, type Subject } from '../judge.ts';
import { actorWords, capitalize, tenantKinds, UNDECLARED_AUTHORITY } from './party-names.ts';
import { abilities, readAccessOfActors } from './read-access.ts';
import { accessWords, noticedWords } from './verdict-words.ts';

/** Includes the hosting company and anybody, even if no fact names them. Those with the most access come first. */
export function readersOf(facts: Facts, subject: Subject): readonly Reader[] {
  const judged = judge(facts, subject);
  const actors = actorsOf(judged);
  const hasLaws = actors.filter(({ kind }) => kind === 'authority').length > 1;
  const readersIn = (world: Judged, all: readonly Actor[]): readonly Reader[] =>
    readAccessOfActors(world, all).map(({ actor, access }) => ({
      Actor: actor.id,
      Name: capitalize(
        hasLaws && actor.id === UNDECLARED_AUTHORITY ? 'any other authority' : actorWords(actor),
      ),
      Kind: actor.kind,
      Group: groupOf(actor),
      Ability: access.ability,
      Answer: accessWords(access),
      Noticed: tenantKinds.includes(actor.kind) ? '' : noticedWords(access),
    }));
  const asked = ['host-provider', ANYBODY].flatMap((who) => {
    const found = findActors(facts, subject, who, judged);
    return readersIn(found.judged, found.actors);
  });
  const all = new Map([...readersIn(judged, actors), ...asked].map((reader) => [reader.Actor, reader]));
  return [...all.values()].sort((a, b) => abilities.indexOf(a.Ability) - abilities.indexOf(b.Ability));
}

function groupOf({ id, kind, isOperators }: Actor): ReaderGroup {
  if (id === ANYBODY) return 'outsider';
  if (kind === 'authority') return 'authority';
  if (tenantKinds.includes(kind)) return 'owner';
  if (kind.startsWith('thief')) return 'thief';
  if (kind.endsWith('-provider') || kind === 'build' || kind === 'tls-endpoint') return 'provider';
  return isOperators ? 'operator' : 'outsider';
}
