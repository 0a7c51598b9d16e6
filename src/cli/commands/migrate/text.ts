/**
 * Formats the plan and the result of `lockholm migrate` for the terminal. Names and policies come from the
 * source, and are escaped.
 *
 * A run copies keys and buckets as *mirrors*, which applications cannot use until the *cutover* opens them.
 */
import { backupBytesOf } from '../../../base/aws/bulk-work.ts';
import { printable, unpadded } from '../../../base/text/printable.ts';
import type { ProblemGroup } from '../../../client-tools/copier/problems.ts';
import type { Decision, Outcome, PlanSummary, Progress } from '../../../client-tools/migration/contract.ts';
import { problemLines } from '../../terminal/copy-problems.ts';
import { readableSize } from '../../terminal/progress.ts';

export function planLines(
  from: string,
  to: string,
  { comes, deletions, removals, isCutover, mirrored, bytes, feesUsd }: PlanSummary,
): readonly string[] {
  const counts = Object.entries(comes).map(([plural, count]) => `${plural}: ${count}`);
  return [
    printable(`From ${from} to ${to}.`),
    counts.length === 0
      ? 'Nothing new is to be copied.'
      : `To copy: ${counts.join(', ')}; ${readableSize(bytes)}.`,
    ...Object.entries(deletions).map(([arn, count]) =>
      printable(`Versions and delete markers to delete from ${arn}: ${count}.`),
    ),
    ...removals.map((name) =>
      printable(`To ${name.includes(':key/') && !name.includes('#') ? 'disable' : 'remove'}: ${name}`),
    ),
    ...(isCutover && mirrored > 0
      ? ['If both sides then match, the keys and buckets are opened, and mirroring ends permanently.']
      : []),
    ...(comes.versions === undefined ? [] : [backupLine(backupBytesOf(bytes, comes.versions))]),
    ...(feesUsd > 0
      ? [
          `Estimate of AWS's fees: $${feesUsd.toFixed(2)} for transfer and downloads, at the list prices of us-east-1. KMS and retrieval from colder classes cost extra.`,
        ]
      : []),
  ];
}

const backupLine = (bytes: number): string =>
  `The server’s backup, if it has one, needs about ${readableSize(bytes)} more, and stores objects up to 64 KiB again each day.`;

export const decisionLines = ({ id, subject, text }: Decision): readonly string[] => [
  '',
  `Decision ${id}: ${unpadded(subject)}`,
  `  ${unpadded(text)}`,
];

export function progressText(progress: Progress): string {
  switch (progress.task) {
    case 'listing':
      return `Listing ${progress.bucket}`;
    case 'comparing':
      return `Comparing ${progress.bucket}`;
    case 'copying': {
      const { bucket, count, bytes, planned } = progress;
      const sizes = `${readableSize(bytes)} of ${readableSize(planned.bytes)}`;
      return `Copying ${bucket}: ${count} of ${planned.versions + planned.markers} versions, ${sizes}`;
    }
  }
}

export function resultLines(
  { plan, copied, deleted, updated, opened, adopted, problems, keysToKeep }: Outcome,
  newProblems: readonly ProblemGroup[],
): readonly string[] {
  const blobs = Object.values(adopted).reduce((sum, count) => sum + count, 0);
  const keep = [
    '',
    'Do not delete these keys at the source yet. They may protect ciphertexts that this command has not seen, which would be lost:',
    ...keysToKeep.map((arn) => `  ${printable(arn)}`),
    'To adopt those ciphertexts, add --scan FOLDER for files, or --stdin for a database: docs/deployment/migrating-an-account.md',
  ];
  return [
    '',
    `Copied versions: ${copied.versions}, delete markers: ${copied.markers}; ${readableSize(copied.bytes)}. Deleted: ${deleted}. Adopted ciphertexts: ${blobs}.`,
    ...(updated > 0 ? [`Updated encryption, tags and locks: ${updated}.`] : []),
    ...problemLines(newProblems),
    ...(keysToKeep.length > 0 ? keep : []),
    '',
    conclusion(plan, problems, opened.length),
  ];
}

function conclusion(
  { isCutover, mirrored }: PlanSummary,
  problems: readonly ProblemGroup[],
  opened: number,
): string {
  const isComplete = !problems.some(({ isIncomplete }) => isIncomplete);
  const again = 'Follow the advice above, and run the command again.';
  if (!isCutover && mirrored === 0 && problems.some(({ cause }) => cause === 'cut-over'))
    return `The selected keys and buckets are already cut over, so nothing is left to mirror.${isComplete ? '' : ` ${again}`}`;
  if (!isCutover)
    return isComplete
      ? 'The mirror is up to date. It stays closed until you stop the applications, and run the command with --cutover.'
      : `The mirror is not complete. ${again}`;
  return isComplete
    ? 'The selection is cut over. Start the applications with the new endpoint and credentials.'
    : `The cutover is not complete, so do not switch the applications yet. Keys and buckets opened by this run: ${opened}. ${again}`;
}
