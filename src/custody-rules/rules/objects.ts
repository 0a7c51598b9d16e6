/**
 * Custody rule 24 (docs/internals/custody-model.md): which key materials count when a key or an object is
 * evaluated.
 *
 * The functions read the report's facts about the system (`world`). A key has several materials after a
 * rotation.
 */
import type { FactIndex } from '../clause.ts';

/** Returns all materials of a key. Access to any of them counts as access to the key. */
export const materialsOfKey = (world: FactIndex, key: string): readonly string[] => [
  ...new Set(
    world
      .each('material')
      .filter((fact) => fact.key === key)
      .map(({ material }) => material),
  ),
];

/**
 * Returns the materials that an object is encrypted under, which may be older than its key's current
 * material.
 */
export const materialsOfObject = (world: FactIndex, object: string): readonly string[] => [
  ...new Set(
    world
      .each('object')
      .filter((fact) => fact.object === object)
      .map(({ material }) => material),
  ),
];
