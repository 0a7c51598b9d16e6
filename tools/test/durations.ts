/**
 * How long each test file takes, so that the longest start first and shards get equal work.
 *
 * The figures are committed, because a fresh clone has measured nothing, and because all machines must divide
 * the files in the same way. They are only hints: a wrong or missing figure costs time, and never a test.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { inRoot } from '../bootstrap/project.mjs';
import type { Result } from './results.ts';
import { type Tier, tierOf } from './tiers.ts';

const FILE = inRoot('test', 'durations.json');
/** The seconds that are assumed for a file without a figure. Only slower files get one. */
const USUAL_SECONDS: Readonly<Record<Tier, number>> = { quick: 5, system: 20, platforms: 60 };

const recorded = new Map<string, number>(
  existsSync(FILE) ? Object.entries(JSON.parse(readFileSync(FILE, 'utf8'))) : [],
);

export const expectedSeconds = (file: string): number => recorded.get(file) ?? USUAL_SECONDS[tierOf(file)];

/**
 * Updates the figures of the files that passed, and removes those of deleted files. A file that ran several
 * times counts with its longest run.
 */
export function saveDurations(results: readonly Result[]): void {
  const figures = new Map(recorded);
  for (const [file, runs] of Map.groupBy(results, ({ name }) => name))
    if (file.endsWith('.test.ts') && runs.every(({ hasPassed }) => hasPassed))
      figures.set(file, Math.ceil(Math.max(...runs.map(({ seconds }) => seconds))));
  const slow = [...figures]
    .filter(([file, seconds]) => existsSync(inRoot(file)) && seconds > USUAL_SECONDS[tierOf(file)])
    .sort(([a], [b]) => a.localeCompare(b, 'en'));
  writeFileSync(FILE, `${JSON.stringify(Object.fromEntries(slow), undefined, 2)}\n`);
}
