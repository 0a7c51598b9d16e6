/** The flow of `lockholm migrate objects`: show the plan, ask if it has risks, copy, compare and check. */

import { closeSync, openSync, writeFileSync } from 'node:fs';
import { Problems } from '@lockholm/migration/copier/problems';
import {
  checkBucket,
  createSyncJob,
  type Survey,
  type SyncResult,
  surveyBucket,
  syncBucket,
} from '@lockholm/migration/copier/sync';
import { announcePause } from '../../../terminal/backup-pause.ts';
import { confirm } from '../../../terminal/confirm.ts';
import { problemLines } from '../../../terminal/copy-problems.ts';
import { EXIT_INCOMPLETE, EXIT_USAGE, Failure } from '../../../terminal/failure.ts';
import { print, printJson, printNotice } from '../../../terminal/output.ts';
import { recordChange } from '../../../terminal/partial-changes.ts';
import { progressLine, readableSize } from '../../../terminal/progress.ts';
import { withSides } from '../sides.ts';
import type { ObjectOptions } from './options.ts';
import { isIncluded, type Location, parseFilters } from './selection.ts';
import { ANNOTATIONS_NOTE, conclusionOf, planLines, resultLine, warningLines } from './text.ts';

type Job = Awaited<ReturnType<typeof createSyncJob>>;

const NOTHING_DONE = { copied: { versions: 0, markers: 0, bytes: 0 }, deleted: 0, updated: 0 };

export async function migrateObjects(
  source: Location,
  destination: Location,
  options: ObjectOptions,
): Promise<void> {
  const { prefix } = source;
  if (destination.prefix !== '' && destination.prefix !== prefix)
    throw new Failure(
      `Objects keep their full keys, so name only the bucket: s3://${destination.bucket}`,
      EXIT_USAGE,
    );
  const filters = parseFilters(options.exclude ?? options.include ?? [], source);
  await withSides(options, async (sides) => {
    const job = await createSyncJob({
      ...sides,
      sourceBucket: source.bucket,
      destinationBucket: destination.bucket,
      prefix,
      isSelected: (key) => isIncluded(filters, key.slice(prefix.length)),
      deletes: options.delete === true,
      mappings: options.mapKey ?? [],
    });
    await run(job, options);
  });
}

async function run(job: Job, options: ObjectOptions): Promise<void> {
  const { json, dryrun = false, versionIds } = options;
  const show = (lines: readonly string[]) => json || lines.length === 0 || print(lines.join('\n'));
  const found = new Problems();
  const plan = await makePlan(job, found);
  const heading = planLines(job, plan);
  const warnings = warningLines(plan);
  show(heading);

  function finish(result: SyncResult, { groups: problems, isIncomplete }: Problems): void {
    if (json) {
      printJson({ plan, ...result, problems });
      printNotice(ANNOTATIONS_NOTE);
    }
    const conclusion = conclusionOf(job, plan, result, { dryrun, isIncomplete });
    show([...problemLines(problems), '', ANNOTATIONS_NOTE, conclusion]);
    if (isIncomplete) process.exitCode = EXIT_INCOMPLETE;
  }

  // If there is nothing to write, the plan has compared every selected version already.
  const hasWork = plan.versions + plan.markers + plan.deletions + plan.updates > 0;
  if (dryrun || (!hasWork && versionIds === undefined)) {
    show(warnings);
    if (!dryrun) await check(job, found);
    return finish({ ...NOTHING_DONE, withoutDigest: plan.withoutDigest }, found);
  }
  if (warnings.length > 0) {
    show(problemLines(found.groups));
    await confirm([...(json ? heading : []), ...warnings], 'Continue?', options.yes);
  }
  const problems = new Problems();
  const result = await carryOut(job, plan, problems, versionIds);
  show([resultLine(result)]);
  await check(job, problems);
  finish(result, problems);
}

function makePlan(job: Job, { report }: Problems): Promise<Survey> {
  const line = progressLine();
  let objects = 0;
  const onExamined = () => line.show(`Planning: ${++objects} objects`);
  return surveyBucket({ ...job, report, onExamined, onCopied: () => {} }).finally(line.end);
}

async function carryOut(job: Job, plan: Survey, { report }: Problems, versionIds: string | undefined) {
  using table = versionIds === undefined ? undefined : openVersionTable(versionIds);
  recordChange(`s3://${job.destinationBucket}`, 'may be incomplete. Run the command again to continue.');
  const line = progressLine();
  let [versions, bytes, objects] = [0, 0, 0];
  function onCopied(copied: { readonly bytes: number }): void {
    bytes += copied.bytes;
    const sizes = `${readableSize(bytes)} of ${readableSize(plan.bytes)}`;
    line.show(`Copying: ${++versions} of ${plan.versions + plan.markers} versions, ${sizes}`);
  }
  const onExamined = () => line.show(`Comparing: ${++objects} of ${plan.objects} objects`);
  const listener = { report, onCopied, onExamined, onPause: announcePause };
  return await syncBucket({ ...job, ...listener }, plan, { onPair: table?.addRow }).finally(line.end);
}

/** Adds the objects that the source lists but that were not copied, unless the run has reported them. */
function check(job: Job, problems: Problems): Promise<void> {
  const line = progressLine();
  let objects = 0;
  return checkBucket({
    ...job,
    report: (problem) => problems.isIncompleteFor(problem.subject) || problems.report(problem),
    onExamined: () => line.show(`Checking: ${++objects} objects`),
    onCopied: () => {},
  }).finally(line.end);
}

/** Creates the CSV file of `--version-ids`. */
function openVersionTable(path: string) {
  const file = openSync(path, 'w', 0o600);
  const addRow = (...cells: readonly string[]) =>
    writeFileSync(file, `${cells.map((cell) => `"${cell.replaceAll('"', '""')}"`)}\n`);
  addRow('key', 'old', 'new');
  return { addRow, [Symbol.dispose]: () => closeSync(file) };
}
