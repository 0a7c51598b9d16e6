/**
 * Produces the facts (the input of the custody rules) about other keys that have, or may have, the same
 * material as the evaluated key. ../shared/copies.ts finds those keys.
 */

import { assumed, recorded, withBasis } from '@lockholm/custody-rules/basis';
import { ASK_OPERATOR } from '@lockholm/custody-rules/doubts';
import type { Subject } from '@lockholm/custody-rules/evaluate-facts';
import { type Fact, type FactOf, type FactWithoutBasis, factsOfKind } from '@lockholm/custody-rules/facts';
import { ANYBODY } from '@lockholm/custody-rules/names';
import { isImportersOnly } from '@lockholm/custody-rules/server-vocabulary';
import { allImports } from '@lockholm/kms';
import type { Sources } from '../../sources/index.ts';
import type { Copy } from '../shared/copies.ts';
import type { KeyHistory } from '../shared/key-history.ts';

/**
 * Returns facts that count each copy as a material of the evaluated key or object, because a copy decrypts
 * the same data.
 */
export const copyFacts = (
  subject: Subject,
  subjectMaterials: readonly string[],
  copies: readonly Copy[],
): readonly Fact[] =>
  withBasis(
    recorded('lineage'),
    ...copies.flatMap(({ of, material }): readonly FactWithoutBasis[] => {
      if ('key' in subject) return [{ fact: 'material', key: of.key.nameInFacts, material }];
      return subjectMaterials.includes(of.material.id)
        ? [{ fact: 'object', object: subject.object, material }]
        : [];
    }),
  );

/**
 * Checks the `sole` facts, which state that one person or company has the only external copy of a material.
 * That party may have imported its copy into another account too, and fingerprints cannot be compared across
 * accounts. Unless such an import is ruled out, the fact is weakened to `holder` ("has a copy"), so an
 * unknown party may again have the material.
 */
export async function withUntracedImports(
  { rows, viewer }: Sources,
  keys: readonly KeyHistory[],
  facts: readonly Fact[],
): Promise<readonly Fact[]> {
  const soles = factsOfKind(facts, 'sole').filter((fact) => !isImportersOnly(fact));
  if (soles.length === 0) return facts;
  const ownMaterials = new Map(
    keys.flatMap((key) => key.materials.map((material) => [material.id, { key, material }])),
  );
  const outside = factsOfKind(facts, 'came').flatMap(({ material, from }) =>
    from === 'outside' ? material : [],
  );
  const mayBeImportedElsewhere = async ({ party, material: id }: FactOf<'sole'>): Promise<boolean> => {
    const own = ownMaterials.get(id);
    if (own === undefined || own.material.backend === 'client' || !outside.includes(id)) return false;
    // A tenant's answer must not depend on what other accounts have imported.
    if (viewer !== undefined) return true;
    for await (const { account, materialId } of allImports(rows)) {
      const hasComparedFingerprint = account === own.key.account && own.material.backend === 'engine';
      const hasOtherSoleHolder = soles.some((sole) => sole.material === materialId && sole.party !== party);
      if (!hasComparedFingerprint && !hasOtherSoleHolder && !ownMaterials.has(materialId)) return true;
    }
    return false;
  };
  const because =
    viewer === undefined
      ? 'may have access through another imported key, whose material cannot be compared and is not declared to have a different holder'
      : 'may have access through an import of the same material into another account, which only the operator’s report can rule out';
  const settle =
    viewer === undefined
      ? 'Declare who has each other imported key: lockholm custody declare --only-copy KEY=NAME'
      : ASK_OPERATOR;
  const checked = await Array.fromAsync(facts, async (fact) =>
    fact.fact === 'sole' && soles.includes(fact) && (await mayBeImportedElsewhere(fact))
      ? withBasis(
          assumed('its only holder may have imported the material twice'),
          { fact: 'holder', party: fact.party, secret: fact.material },
          { fact: 'party', party: ANYBODY, kind: 'other-account', owner: ANYBODY },
          { fact: 'unproven', party: ANYBODY, because, settle },
        )
      : [fact],
  );
  return checked.flat();
}
