/**
 * Merges and formats "exposures" for the custody report: the periods in which a person or company could have
 * copied key material.
 */
import type { FactOf } from '@lockholm/custody-rules/facts';
import type { Exposure } from './report.ts';

/**
 * Returns the periods for each key material and each person or company, from the report's `ever` facts.
 * Periods that overlap or touch are merged.
 */
export function exposuresOf(all: readonly FactOf<'ever'>[]): readonly Exposure[] {
  const apart = Map.groupBy(all, ({ material, party }) => JSON.stringify([material, party]));
  return [...apart.values()].flatMap(mergeSpans);
}

function mergeSpans(all: readonly FactOf<'ever'>[]): readonly Exposure[] {
  const spans: Exposure[] = [];
  for (const { material, party, from, to } of all.toSorted((a, b) => compare(a.from, b.from))) {
    const last = spans.at(-1);
    const touches = last !== undefined && (last.to === undefined || compare(from, last.to) <= 0);
    const begin = touches ? last.from : from;
    const end = touches ? latest(last.to, to) : to;
    const span = { material, party, ...(begin && { from: begin }), ...(end && { to: end }) };
    spans.splice(touches ? -1 : spans.length, touches ? 1 : 0, span);
  }
  return spans;
}

/** Compares ISO 8601 times in UTC. An absent start time comes first. */
const compare = (a = '', b = ''): number => (a < b ? -1 : Number(a > b));

/** Returns the later of two end times. Undefined means that the period has not ended. */
const latest = (a: string | undefined, b: string | undefined): string | undefined =>
  a === undefined || b === undefined ? undefined : compare(a, b) > 0 ? a : b;

/**
 * Formats the overall range of the periods: `since 2026-11-24` or `2026-11-24 to 2026-12-01`. Returns '' if
 * there are none. `inFull` includes the time of day.
 */
export function exposedText(spans: readonly Exposure[], inFull = false): string {
  const [first] = spans.toSorted((a, b) => compare(a.from, b.from));
  if (first === undefined) return '';
  const shown = (time = 'the beginning') => (inFull ? time : time.replace(/T.*/, ''));
  const end = spans.map(({ to }) => to).reduce(latest);
  const from = shown(first.from);
  const to = end && shown(end);
  if (to === undefined) return `since ${from}`;
  return from === to ? from : `${from} to ${to}`;
}
