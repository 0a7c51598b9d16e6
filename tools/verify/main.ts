/** npm run verify: the gate that every change passes before it lands. See docs/internals/testing.md. */
import { Command, Option } from 'commander';
import { Failure, main } from '../bootstrap/project.mjs';
import { nodeSecurity } from '../release/node-security.ts';
import { saveDurations } from '../test/durations.ts';
import { readResults } from '../test/results.ts';
import { changesSince, findStartOfWork } from './changes.ts';
import { isLong, LONG_JOBS_NOTE } from './long-jobs.ts';
import { type Job, readUnpassed, resultsFileOf, selectShard } from './plan.ts';
import { runStages } from './run-stages.ts';
import { jobsOf, stages } from './stages.ts';

const options = new Command('npm run verify --')
  .description('Runs the checks, the quick tests, and the system tests whose subject has changed.')
  .option('--since <commit>', 'where the changes begin (default: where this branch leaves the remote’s)')
  .addOption(new Option('--all', 'leave nothing out').conflicts('since'))
  .addOption(
    new Option('--failed', 'repeat what the last run did not pass').conflicts(['all', 'since', 'shard']),
  )
  .addOption(
    new Option('--skip-long', 'run everything but a few long jobs, as .ci/run does')
      .implies({ all: true })
      .conflicts(['since', 'failed', 'saveDurations']),
  )
  .option('--shard <part>', 'run one of several equal parts, such as 2/4')
  .option('--list', 'print what would run, and run nothing')
  .addOption(
    new Option('--save-durations', 'update test/durations.json from the last run, and run nothing').conflicts(
      ['all', 'since', 'failed', 'shard', 'list'],
    ),
  )
  .parse()
  .opts();

interface Selection {
  readonly jobs: readonly Job[];
  /** Says what was left out, and why. */
  readonly note: string;
}

const allJobs = () => stages.flatMap((stage) => jobsOf(stage).map((name) => ({ stage: stage.name, name })));

function selectByChanges(commit: string): Selection {
  const changes = changesSince(commit);
  const jobs: Job[] = [];
  const leftOut: string[] = [];
  for (const stage of stages) {
    const all = jobsOf(stage);
    const selected = all.filter((name) => stage.selects(changes, name));
    jobs.push(...selected.map((name) => ({ stage: stage.name, name })));
    if (selected.length === 0) leftOut.push(stage.name);
    else if (selected.length < all.length)
      leftOut.push(`${all.length - selected.length} of ${all.length} files of the ${stage.name}`);
  }
  const since = commit.replace(/^([0-9a-f]{8})[0-9a-f]{32}$/, '$1');
  const note = `Changed files since ${since}: ${changes.length}. Left out: ${leftOut.join('; ') || 'nothing'}.
To run those too: npm run verify -- --all`;
  return { jobs, note };
}

function select(): Selection {
  if (options.skipLong) return { jobs: allJobs().filter((job) => !isLong(job)), note: LONG_JOBS_NOTE };
  if (options.all) return { jobs: allJobs(), note: '' };
  if (options.failed) {
    const unpassed = readUnpassed();
    // A test file may have been deleted since.
    const jobs = allJobs().filter((job) =>
      unpassed.some((it) => it.stage === job.stage && it.name === job.name),
    );
    return { jobs, note: 'Left out: everything that passed in the last run, or was not part of it.' };
  }
  const commit = options.since ?? findStartOfWork();
  if (commit !== undefined) return selectByChanges(commit);
  return { jobs: allJobs(), note: 'git cannot say what has changed, so nothing is left out.' };
}

function saveLastDurations(): void {
  const results = stages.flatMap(({ name }) => readResults(resultsFileOf(name)));
  if (results.length === 0) throw new Failure('There are no results to save. Run npm run verify first.');
  saveDurations(results);
}

await main(async () => {
  if (options.saveDurations) return saveLastDurations();
  const selection = select();
  const { shard } = options;
  const jobs = shard === undefined ? selection.jobs : selectShard(selection.jobs, shard);
  const note = [selection.note, shard && `This is only shard ${shard}.`].filter(Boolean).join('\n');
  if (options.list) {
    for (const { stage, name } of jobs) console.log(stage === name ? stage : `${stage}: ${name}`);
    if (note !== '') console.error(note);
    return;
  }
  // This is only a notice: a new upstream release must not break the build.
  if (!options.failed)
    console.log(`Security releases of Node and OpenSSL:\n  ${(await nodeSecurity()).join('\n  ')}`);
  if (note !== '') console.log(note);
  process.exitCode = (await runStages(stages, jobs, note)) ? 0 : 1;
});
