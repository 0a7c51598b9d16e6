import type { TheftReport } from '../model/report.ts';

/** Describes a theft in one paragraph, for a place that has no room for the list. */
export function theftSummary({ reported, forEver, remaining: { length } }: TheftReport): string {
  const state =
    length === 0
      ? 'Nothing remains to be done.'
      : `The thief can still read new data. For the steps that remain (${length}), run: lockholm custody report`;
  return `The operator reported on ${reported} that the seal and the data were stolen. ${forEver} ${state}`;
}
