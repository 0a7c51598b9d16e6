/** Rule 22: an exposure cannot be undone. */
import type { FactOf } from '../facts.ts';
import type { World } from './clause.ts';

/**
 * 22 exposed(m,P,from,to) :- ever(m,P,from,to). Never retracted: deleting the material, or changing the host,
 * provider, mode, lock or seal, protects only material that is generated afterwards. ../kept-secrets.ts
 * applies the exposures to verdicts.
 */
export const exposuresOfMaterials = (world: World, materials: readonly string[]): readonly FactOf<'ever'>[] =>
  world.each('ever').filter(({ material }) => materials.includes(material));
