/** Chooses what a run of `npm run verify` does, and remembers that for `--failed`. */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Failure, inRoot } from '../bootstrap/project.mjs';
import { expectedSeconds } from '../test/durations.ts';
import { readResults } from '../test/results.ts';

/** A test file of a stage, or a whole check, whose name is that of its stage. */
export interface Job {
  readonly stage: string;
  readonly name: string;
}

const FOLDER = inRoot('test', '.cache', 'verify');
const PLAN = join(FOLDER, 'plan.json');

export const resultsFileOf = (stage: string): string => join(FOLDER, `${stage.replaceAll(' ', '-')}.tsv`);

/** Forgets the results of the last run. */
export function savePlan(jobs: readonly Job[]): void {
  rmSync(FOLDER, { recursive: true, force: true });
  mkdirSync(FOLDER, { recursive: true });
  writeFileSync(PLAN, JSON.stringify(jobs));
}

/** Returns the jobs of the last run that have not passed: they failed, or the run ended before them. */
export function readUnpassed(): readonly Job[] {
  if (!existsSync(PLAN)) throw new Failure('There is no earlier run to repeat. Run npm run verify first.');
  const planned: readonly Job[] = JSON.parse(readFileSync(PLAN, 'utf8'));
  return [...Map.groupBy(planned, ({ stage }) => stage)].flatMap(([stage, jobs]) => {
    const results = readResults(resultsFileOf(stage));
    return jobs.filter((job) => {
      const own = results.filter(({ name }) => name === job.name);
      return own.length === 0 || own.some(({ hasPassed }) => !hasPassed);
    });
  });
}

/**
 * Returns one of several parts of the jobs, which `shard` names as in `2/4`. Every job is in exactly one
 * part. Beginning with the longest, each job goes to the part that has the least work so far.
 */
export function selectShard(jobs: readonly Job[], shard: string): readonly Job[] {
  const [, index = 0, count = 0] = /^(\d{1,3})\/(\d{1,3})$/.exec(shard)?.map(Number) ?? [];
  if (index < 1 || index > count)
    throw new Failure('--shard takes a part and the number of parts, such as 2/4.');
  const work = Array.from({ length: count }, () => 0);
  const chosen = new Set<Job>();
  for (const job of jobs.toSorted((a, b) => expectedSeconds(b.name) - expectedSeconds(a.name))) {
    const least = Math.min(...work);
    const part = work.indexOf(least);
    work[part] = least + expectedSeconds(job.name);
    if (part + 1 === index) chosen.add(job);
  }
  return jobs.filter((job) => chosen.has(job));
}
