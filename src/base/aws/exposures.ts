/**
 * Merges lists of exposures. An *exposure* records that a migration source, such as AWS, once had an object
 * version in plaintext, or had its key. The custody report uses these lists.
 */
import { AWS_SOURCE, type Exposure, MAX_EXPOSURES } from './migration.ts';

/** The placeholder for sources that do not fit into a list. The custody report assumes the worst about it. */
const UNKNOWN_SOURCE = 'unknown';

/** Returns each source once, with its latest time, in the order of their names. */
export const latestExposures = (all: readonly Exposure[]): readonly Exposure[] =>
  Array.from(
    Map.groupBy(all, ({ source }) => source),
    ([source, same]) => ({ source, time: latestOf(same) }),
  ).sort((a, b) => (a.source < b.source ? -1 : 1));

/**
 * Merges exposures into at most MAX_EXPOSURES entries. Any further sources are combined into one unknown
 * source. AWS is never among those, because users ask about it by name.
 */
export function mergeExposures(all: readonly Exposure[]): readonly Exposure[] {
  const merged = latestExposures(all);
  if (merged.length <= MAX_EXPOSURES) return merged;
  const kept = merged
    .filter(({ source }) => source !== UNKNOWN_SOURCE)
    .sort((a, b) => Number(b.source === AWS_SOURCE) - Number(a.source === AWS_SOURCE))
    .slice(0, MAX_EXPOSURES - 1);
  const time = latestOf(merged.filter((each) => !kept.includes(each)));
  return latestExposures([...kept, { source: UNKNOWN_SOURCE, time }]);
}

const latestOf = (all: readonly Exposure[]): number =>
  all.reduce((last, { time }) => Math.max(last, time), 0);
