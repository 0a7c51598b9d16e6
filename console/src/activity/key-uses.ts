/** Counts the calls that used a key, newest first, in steps of a bounded cost. */

import { useInfiniteQuery } from '@tanstack/react-query';
import { type CountEventsRequest, type EventCount, lockholm } from '../api/lockholm.ts';
import { useFilters } from './filters.tsx';

/** The server works on a page for a quarter of a second, so a step costs it less than two seconds. */
const PAGES_PER_STEP = 6;

interface Position {
  /** The start of the chosen period, in milliseconds since the epoch. */
  readonly StartTime: number;
  readonly NextToken?: string | undefined;
}

interface Step extends Position {
  readonly counts: readonly EventCount[];
}

async function countStep(input: CountEventsRequest & Position, signal: AbortSignal): Promise<Step> {
  const pages: (readonly EventCount[])[] = [];
  let { NextToken } = input;
  do {
    const page = await lockholm.call('CountEvents', { ...input, NextToken }, { signal });
    pages.push(page.Counts);
    NextToken = page.NextToken;
  } while (NextToken !== undefined && pages.length < PAGES_PER_STEP);
  return { counts: pages.flat(), StartTime: input.StartTime, NextToken };
}

/** Loads the counts by period and by caller in one scan. They are incomplete while there is a next page. */
export function useKeyUses() {
  const { range, filter, visit } = useFilters();
  const input = { Filter: { ...filter, UsesKey: true }, Period: range.periodMs / 1000, ByCaller: true };
  return useInfiniteQuery({
    queryKey: ['key-uses', filter, range.value, visit],
    queryFn: ({ pageParam, signal }) =>
      countStep({ ...input, StartTime: Date.now() - range.ms, ...pageParam }, signal),
    initialPageParam: undefined as Position | undefined,
    getNextPageParam: ({ StartTime, NextToken }) =>
      NextToken === undefined ? undefined : { StartTime, NextToken },
    select: ({ pages }) => ({
      counts: pages.flatMap(({ counts }) => counts),
      start: pages[0]?.StartTime ?? 0,
    }),
    gcTime: 0,
  });
}
