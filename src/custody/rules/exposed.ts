/**
 * Custody rule 22 (docs/internals/custody-model.md): a party that could once copy key material stays on
 * record.
 */
import type { FactOf } from '../facts.ts';
import type { FactIndex } from './clause.ts';

/**
 * Returns the exposures of these materials: who could have copied them, and when. An exposure is never
 * retracted. Deleting the material, or changing the host, provider, mode, lock or seal, protects only
 * material that is generated afterwards. ../kept-secrets.ts applies the exposures to verdicts.
 */
export const exposuresOfMaterials = (
  world: FactIndex,
  materials: readonly string[],
): readonly FactOf<'ever'>[] => world.each('ever').filter(({ material }) => materials.includes(material));
