/**
 * Parties that could once copy a key but no longer have access to the server, such as a previous hosting company. A
 * copy also decrypts data that is encrypted later, so the answer for them is "not known".
 */

import type { Actor } from './actors.ts';
import { coversAny } from './evaluate/coalition.ts';
import type { FactName, FactOf } from './facts.ts';
import { goal, type Judged, type Question } from './judge.ts';
import { OBJECT_KEY, SEAL, UNENCRYPTED } from './names.ts';
import { has, reach } from './rules/clause.ts';

type Each = <Name extends FactName>(name: Name) => readonly FactOf<Name>[];

/** Facts that tie a party to the server now. A share does not, because former holders keep theirs. */
const ties = ['account', 'reader', 'keeper', 'chooses'] as const;
/** These tie a party to a machine, which counts only while it has a process: its HSMs may have been deleted. */
const machineTies = ['root', 'provider'] as const;

/** Returns the past exposures to parties that have no current access, and all those of object keys and unencrypted content. */
export function exposuresToFormerParties(each: Each): readonly FactOf<'ever'>[] {
  const inUse = new Set(each('proc').map(({ host }) => host));
  const tied = [
    ...ties.flatMap((name) => each(name)),
    ...machineTies.flatMap((name) => each(name).filter(({ host }) => inUse.has(host))),
  ];
  const present = new Set(tied.map(({ party }) => party));
  // The seal's exposures list the parties that lost access to the server, even if they have another tie.
  for (const { material, party } of each('ever')) if (material === SEAL) present.delete(party);
  return each('ever').filter(
    ({ material, party }) => material === OBJECT_KEY || material === UNENCRYPTED || !present.has(party),
  );
}

/** Rule 22: returns the secrets that the actor may have kept, if they would let it succeed alone. Otherwise none. */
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
