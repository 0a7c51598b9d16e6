/**
 * Decides which test files share a process. Loading modules costs more than most quick tests, so quick files
 * run in groups that load them once.
 *
 * A file's group depends only on its own path and text. The same files therefore share a process, in the same
 * order, on every machine, and a new file moves no other file to another group.
 */
import { readFileSync } from 'node:fs';
import { expectedSeconds } from './durations.ts';
import { tierOf } from './tiers.ts';

export interface Group {
  /** Paths from the clone's root, in the order in which they run. */
  readonly files: readonly string[];
  /** If false, the group has one file, which is the main module of its process. */
  readonly isShared: boolean;
  /** Whether engines, HSMs and threads start from the build, and not from the sources. */
  readonly usesBuild: boolean;
}

const OWN_PROCESS_MARKER = /^\/\/ Own process: \S/m;
const FROM_SOURCE_MARKER = /^\/\/ From source: \S/m;
/** Modules such as time-slice.ts keep the times and timers of a mocked clock after it is restored. */
const CLOCK_MOCK = /\bmock\.(?:timers\b|method\(performance\b)/;

const canUseBuild = (file: string): boolean =>
  tierOf(file) === 'quick' && !FROM_SOURCE_MARKER.test(readFileSync(file, 'utf8'));

function canShare(file: string): boolean {
  if (!canUseBuild(file)) return false;
  const text = readFileSync(file, 'utf8');
  return !OWN_PROCESS_MARKER.test(text) && !CLOCK_MOCK.test(text);
}

/** Each folder of test/ is one group. */
const groupNameOf = (file: string): string | undefined => file.split('/')[1];

const secondsOf = ({ files }: Group): number => files.reduce((sum, file) => sum + expectedSeconds(file), 0);

/** Returns the groups, longest first. With `isIsolated`, each file gets its own process. */
export function groupFiles(files: readonly string[], isIsolated: boolean): readonly Group[] {
  const { shared = [], alone = [] } = Object.groupBy(files.toSorted(), (file) =>
    !isIsolated && canShare(file) ? 'shared' : 'alone',
  );
  return [
    ...Array.from(Map.groupBy(shared, groupNameOf).values(), (group) => ({
      files: group,
      isShared: true,
      usesBuild: true,
    })),
    ...alone.map((file) => ({ files: [file], isShared: false, usesBuild: !isIsolated && canUseBuild(file) })),
  ].sort((a, b) => secondsOf(b) - secondsOf(a));
}
