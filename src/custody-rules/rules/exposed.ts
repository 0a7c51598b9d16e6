/**
 * Custody rule 22 (docs/internals/custody-model.md): the report keeps listing a party (a person, company or
 * role) that could once copy key material.
 */

import type { FactIndex } from '../clause.ts';
import type { FactOf } from '../facts.ts';

/**
 * Returns the exposures (`ever` facts) of these key materials: who could have copied them, and when. An
 * exposure is never retracted. Deleting the material, or changing how it is hosted or protected, helps only
 * material that is generated afterwards. ../kept-secrets.ts applies the exposures to the report's answers.
 */
export const exposuresOfMaterials = (
  world: FactIndex,
  materials: readonly string[],
): readonly FactOf<'ever'>[] => world.each('ever').filter(({ material }) => materials.includes(material));
