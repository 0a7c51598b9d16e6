import { recorded, withBasis } from '@lockholm/custody-rules/basis';
import { type Fact, factsOfKind } from '@lockholm/custody-rules/facts';
import { OBJECT_KEY } from '@lockholm/custody-rules/names';
import type { KnownBackup } from '../../sources/index.ts';
import { hasCopy } from '../shared/earlier-keys.ts';
import type { AccessPeriod } from '../shared/exposures.ts';
import type { Question } from '../shared/question.ts';

/**
 * Returns an `ever` fact (a record of past access) for each person or company that may have kept an object's
 * data key. Rewrapping the object under another KMS key does not change its data key, so every party that
 * could read the object's old database row counts. If the earlier material is unknown, every party that can
 * read a copy now counts too.
 *
 * `earlier` lists the key material that the subject's objects were encrypted under before.
 */
export function objectKeyFacts(
  { earlier = [] }: Question,
  {
    backups,
    accessPeriods,
  }: { readonly backups: readonly KnownBackup[]; readonly accessPeriods: readonly AccessPeriod[] },
  facts: readonly Fact[],
): readonly Fact[] {
  const parties = earlier.flatMap((material) => {
    const hasCopyUnderUnknownKey = material.under === undefined && hasCopy(material, backups);
    if (!hasCopyUnderUnknownKey && !material.isRewrapped) return [];
    // The first period always counts, and a later one if it began while the old row was still stored.
    const periods = accessPeriods.filter(
      ({ from }, index) => hasCopyUnderUnknownKey || index === 0 || from <= (material.lastStored ?? Infinity),
    );
    const readers = [
      ...periods.flatMap(({ people }) => people.each('reader')),
      ...(hasCopyUnderUnknownKey ? factsOfKind(facts, 'reader') : []),
    ];
    // `server.disks` lists the parties that could read the server's disks.
    return [
      ...periods.flatMap(({ partiesWithAccess, server }) => [...partiesWithAccess, ...server.disks]),
      ...readers.map(({ party }) => party),
    ];
  });
  return [...new Set(parties)].flatMap((party) =>
    withBasis(recorded('store'), { fact: 'ever', material: OBJECT_KEY, party }),
  );
}
