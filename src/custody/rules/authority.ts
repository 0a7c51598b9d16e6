/** Rule 19: the parties that an authority can compel. */
import { type Law, lawsOverlap, parseLaw } from '../laws.ts';
import type { World } from './clause.ts';

/**
 * 19 authority(L) = parties with law(P,K) where K overlaps L, and parties with no law. A text that names no
 * law, as earlier versions accepted, counts as every law. If `name` is such a text, no party with a valid law
 * is under it.
 */
export function partiesUnderLaw(world: World, name: string): readonly string[] {
  const asked = parseLaw(name);
  const laws = Map.groupBy(world.each('law'), ({ party }) => party);
  const isReached = (law: Law | undefined) =>
    law === undefined || (asked !== undefined && lawsOverlap(law, asked));
  return world
    .each('party')
    .map(({ party }) => party)
    .filter((party) => laws.get(party)?.some(({ law }) => isReached(parseLaw(law))) ?? true);
}

/** Every law that is declared for anybody. */
export const declaredLaws = (world: World): readonly Law[] =>
  [...new Set(world.each('law').flatMap(({ law }) => parseLaw(law) ?? []))].sort();
