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
 */
export function objectKeyFacts(
  { earlier = [] }: Question,
  {
    backups,
    accessPeriods,
  }: { readonly backups: readonly KnownBackup[]; readonly accessPeriods: readonly AccessPeriod[] },
  facts: readonly Fact[],
): readonly Fact[] {
  const parties = earlier.flatMap((each) => {
    const hasCopyUnderUnknownKey = each.under === undefined && hasCopy(each, backups);
    if (!hasCopyUnderUnknownKey && !each.isRewrapped) return [];
    const periods = accessPeriods.filter(
      ({ from }, index) => hasCopyUnderUnknownKey || index === 0 || from <= (each.lastStored ?? Infinity),
    );
    const readers = [
      ...periods.flatMap(({ people }) => people.each('reader')),
      ...(hasCopyUnderUnknownKey ? factsOfKind(facts, 'reader') : []),
    ];
    return [
      ...periods.flatMap(({ partiesWithAccess, server }) => [...partiesWithAccess, ...server.disks]),
      ...readers.map(({ party }) => party),
    ];
  });
  return [...new Set(parties)].flatMap((party) =>
    withBasis(recorded('store'), { fact: 'ever', material: OBJECT_KEY, party }),
  );
}
