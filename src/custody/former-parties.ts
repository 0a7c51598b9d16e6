/**
 * Parties that could once copy a key but no longer have access to the server, such as a previous hosting
 * company. A copy also decrypts data that is encrypted later, so the answer for them is "not known".
 */

import type { Actor } from './actors.ts';
import { coversAny } from './evaluate/coalition.ts';
import type { FactName, FactOf } from './facts.ts';
import { goal, type Judged, type Question } from './judge.ts';
import { OBJECT_KEY, SEAL, UNENCRYPTED } from './names.ts';
import { has, reach } from './rules/clause.ts';

type Each = <Name extends FactName>(name: Name) => readonly FactOf<Name>[];

/** These facts show that a party has access now. A share does not, because former holders keep theirs. */
const ties = ['account', 'reader', 'keeper', 'chooses'] as const;
/** These facts show present access only while the machine has a process. Its HSMs may have been deleted. */
const machineTies = ['root', 'provider'] as const;

/**
 * Returns the past exposures to parties that have no access now. Exposures of object keys and of unencrypted
 * content are returned for every party.
 */
export function exposuresToFormerParties(each: Each): readonly FactOf<'ever'>[] {
  const inUse = new Set(each('proc').map(({ host }) => host));
  const accessFacts = [
    ...ties.flatMap((name) => each(name)),
    ...machineTies.flatMap((name) => each(name).filter(({ host }) => inUse.has(host))),
  ];
  const present = new Set(accessFacts.map(({ party }) => party));
  // A party with an exposure of the seal has lost its access to the server, even if another fact names it.
  for (const { material, party } of each('ever')) if (material === SEAL) present.delete(party);
  return each('ever').filter(
    ({ material, party }) => material === OBJECT_KEY || material === UNENCRYPTED || !present.has(party),
  );
}

/**
 * Rule 22: returns the secrets that the actor may have kept, if they would let it succeed alone. Otherwise
 * none.
 */
export function keptSecrets(judged: Judged, actor: Actor, question: Question): readonly string[] {
  const { world, classes, materials } = judged;
  const kept = exposuresToFormerParties((name) => world.each(name))
    .filter(({ party }) => actor.parties.includes(party))
    .map(({ material }) => material);
  if (kept.length === 0 || question === 'P') return [];
  const keys = kept.filter((secret) => secret === OBJECT_KEY || materials.includes(secret));
  if (keys.length > 0) return keys;
  const given = [...kept.map(has), ...world.each('proc').map(({ process }) => reach(process))];
  const ways = judged.solve([
    ...judged.now.clauses,
    ...given.map((head) => ({ rule: 0, head, body: [], facts: [] })),
  ]);
  return coversAny(classes.of(actor.parties), ways.get(goal(question)) ?? []) ? kept : [];
}
