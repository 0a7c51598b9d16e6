/**
 * `--against COMMIT`: measures what the changes since a commit cost, in requests per CPU-second of the
 * server, and in the time of a start.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { lockholmInClone, programIn } from './contenders/lockholm.ts';
import type { Group, Subject, Trial } from './groups/group.ts';
import { runToEnd } from './harness/child.ts';
import { type Options, UsageError } from './harness/options.ts';
import { benchPath, projectPath } from './harness/paths.ts';
import { quantile } from './harness/results.ts';
import { startServer } from './harness/server.ts';
import { logProgress, type Workbench } from './harness/workbench.ts';
import { titleOf } from './render.ts';
import { WARM_UP_SECONDS } from './rounds.ts';

export interface Comparison {
  readonly title: string;
  /** For each pair of turns, the working tree's figure divided by the commit's. */
  readonly ratios: readonly number[];
}

/**
 * Returns a folder with the commit's files and dependencies. Throws UsageError if git does not know the
 * commit.
 */
export async function checkOut(commit: string): Promise<string> {
  const git = ['-C', projectPath()];
  const found = spawnSync('git', [...git, 'rev-parse', '--verify', '--end-of-options', `${commit}^{commit}`]);
  if (found.status !== 0) throw new UsageError(`--against takes a commit of this clone, not '${commit}'.`);
  const hash = String(found.stdout).trim();
  const folder = benchPath('.cache', `commit-${hash}`);
  if (existsSync(folder)) return folder;
  logProgress(`Installing ${commit}`);
  const partial = `${folder}.partial`;
  rmSync(partial, { recursive: true, force: true });
  mkdirSync(partial, { recursive: true });
  await runToEnd('git', [...git, 'archive', '--output', `${partial}/files.tar`, hash]);
  await runToEnd('tar', ['-xf', `${partial}/files.tar`, '-C', partial]);
  await runToEnd('npm', ['ci', '--prefix', partial, '--omit=dev', '--omit=optional', '--ignore-scripts']);
  renameSync(partial, folder);
  return folder;
}

/** Like `checkOut`, and builds the bundle that the commit ships. */
export async function buildCommit(commit: string): Promise<string> {
  const folder = await checkOut(commit);
  if (existsSync(programIn(folder))) return folder;
  // The checkout has no Node of its own. If it lacks the bundler, it finds ours in a folder above it.
  const node = join(folder, 'node_modules', '.bin', 'node');
  mkdirSync(dirname(node), { recursive: true });
  rmSync(node, { force: true });
  symlinkSync(process.execPath, node);
  await runToEnd(process.execPath, [join(folder, 'tools/release/build.ts')]);
  return folder;
}

/** Compares the time from `bin/lockholm serve`, with an empty data folder, to the first answer. */
export async function compareStarts(checkout: string, { rounds }: Options): Promise<Comparison> {
  const seconds = async (clone: string): Promise<number> => {
    const server = await startServer(lockholmInClone, clone);
    await server.stop();
    return server.firstAnswerSeconds;
  };
  // The first start of a clone may build it.
  for (const clone of [projectPath(), checkout]) await seconds(clone);
  const title = 'Time from start to first answer in a clone';
  return { title, ratios: await measurePairs(title, rounds, projectPath(), checkout, seconds) };
}

/** Runs a group's trials on two builds in turn. Rejects if either build answers with an error. */
export async function compareGroup(group: Group, now: Workbench, then: Workbench): Promise<Comparison[]> {
  const ours = (trials: readonly Trial[]) =>
    trials.flatMap((trial) =>
      trial.subjects
        .filter(({ name }) => group.ours.includes(name))
        .map((subject) => ({ subject, title: titleOf({ ...trial, group: subject.name }) })),
    );
  try {
    const current = ours(await group.prepare(now));
    const earlier = ours(await group.prepare(then));
    const comparisons: Comparison[] = [];
    for (const { subject, title } of current) {
      const other = earlier.find((each) => each.title === title);
      if (other)
        comparisons.push({ title, ratios: await alternate(title, subject, other.subject, now.options) });
    }
    return comparisons;
  } finally {
    await Promise.all([now.close(), then.close()]);
  }
}

async function alternate(title: string, now: Subject, then: Subject, { rounds, seconds }: Options) {
  const rate = async (subject: Subject): Promise<number> => {
    const { errors, firstError, requestsPerCpuSecond } = await subject.turn(seconds);
    if (errors > 0) throw new Error(`${title} failed: ${firstError}`);
    if (requestsPerCpuSecond === undefined) throw new Error('CPU time can only be measured on Linux.');
    return requestsPerCpuSecond;
  };
  for (const subject of [now, then]) await subject.turn(WARM_UP_SECONDS);
  return measurePairs(title, rounds, now, then, rate);
}

/**
 * Returns the figure of `now` divided by that of `then`, for each pair of turns. It swaps the order in each
 * pair, so that a machine that is slowing down favours neither build.
 */
async function measurePairs<T>(
  title: string,
  rounds: number,
  now: T,
  then: T,
  measure: (build: T) => Promise<number>,
) {
  const ratios: number[] = [];
  for (let pair = 1; pair <= rounds; pair += 1) {
    logProgress(`${title}, pair ${pair} of ${rounds}`);
    const isNowFirst = pair % 2 === 1;
    const first = await measure(isNowFirst ? now : then);
    const second = await measure(isNowFirst ? then : now);
    ratios.push(isNowFirst ? first / second : second / first);
  }
  return ratios;
}

/** Returns one line with the median ratio and its quartiles. */
export function renderComparison({ title, ratios }: Comparison): string {
  const at = (share: number) => quantile(ratios, share);
  const spread = `quartiles ${at(0.25).toFixed(3)} to ${at(0.75).toFixed(3)}, ${ratios.length} pairs`;
  return `${title}: ${at(0.5).toFixed(3)} (${spread})`;
}
