/**
 * Formats the plan and the result of `lockholm migrate` for the terminal. Names and policies come from the
 * source, and are escaped.
 *
 * A run copies keys and buckets as *mirrors*, which applications cannot use until the *cutover* opens them.
 */
import { backupBytesOf } from '../../../base/aws/bulk-work.ts';
import { printable, unpadded } from '../../../base/text/printable.ts';
import { readableSize } from '../../terminal/progress.ts';
import type { Totals } from '../../../client-tools/copier/contract.ts';
import type { Decision } from '../../../client-tools/migration/decisions.ts';
import type { ProblemGroup } from '../../../client-tools/migration/problems.ts';

export interface PlanSummary {
  /** The number of things that this run writes, by their kind in the plural, such as `users`. */
  readonly comes: Readonly<Record<string, number>>;
  /** The numbers of versions and delete markers that this run deletes, by the ARN of their bucket. */
  readonly deletions: Readonly<Record<string, number>>;
  /** The names of the identities and settings that this run removes, and of the keys that it disables. */
  readonly removals: readonly string[];
  readonly isCutover: boolean;
  /** The number of selected keys and buckets that were not cut over before this run. */
  readonly mirrored: number;
  readonly bytes: number;
  /** The estimated fees in US dollars, or 0 unless the source is AWS. */
  readonly feesUsd: number;
}

/** The result, as `--json` prints it. */
export interface Outcome {
  readonly plan: PlanSummary;
  /** The questions that the user has not accepted. */
  readonly decisions: readonly Decision[];
  readonly copied: Totals;
  /** The number of versions and delete markers that were deleted. */
  readonly deleted: number;
  /** The number of updates to the tags and locks of versions that earlier runs copied. */
  readonly updated: number;
  /** The ARNs of the keys and buckets that this run has cut over. */
  readonly opened: readonly string[];
  /** The number of the source's KMS ciphertexts that were made decryptable at the destination, by key ARN. */
  readonly adopted: Readonly<Record<string, number>>;
  readonly problems: readonly ProblemGroup[];
  /** The ARNs of the source's keys that must not be deleted yet. */
  readonly keysToKeep: readonly string[];
}

const SHOWN_SUBJECTS = 5;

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

export const problemLines = (groups: readonly ProblemGroup[]): readonly string[] =>
  groups.flatMap(({ advice, count, subjects, commands, isIncomplete }) => [
    '',
    `${isIncomplete ? 'Incomplete' : 'Note'}: ${printable(advice)}`,
    ...subjects
      .slice(0, SHOWN_SUBJECTS)
      .flatMap((subject, i) => [`  ${unpadded(subject)}`, ...(commands ? [`    ${commands[i]}`] : [])]),
    ...(count > SHOWN_SUBJECTS ? [`  and ${count - SHOWN_SUBJECTS} more; --json lists more of them`] : []),
  ]);

export const decisionLines = ({ id, subject, text }: Decision): readonly string[] => [
  '',
  `Decision ${id}: ${unpadded(subject)}`,
  `  ${unpadded(text)}`,
];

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
    ...(updated > 0 ? [`Updated tags and locks: ${updated}.`] : []),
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
