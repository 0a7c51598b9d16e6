/**
 * Sentences of the custody report on AWS that the terminal summary and the HTML page share.
 *
 * A "gap" is something that could not be examined.
 */
import { type Level, levelText } from '@lockholm/custody-rules/levels';
import type { Access } from '../collect/keys.ts';
import type { Gap } from '../collect/scope.ts';
import type { Change, Comparison } from '../evaluate/baseline.ts';
import { type AwsFinding, findingRows } from '../evaluate/findings.ts';
import { MIGRATE_COMMAND } from '../evaluate/remediations.ts';
import type { AwsReport } from '../evaluate/report.ts';

export const QUESTION = 'Can AWS, or a government through AWS, read your data?';

export const count = (n: number, noun: string): string =>
  `${n.toLocaleString('en-US')} ${n === 1 ? noun : `${noun.replace(/ry$/, 'rie')}s`}`;

/** Joins the first `most` names, and counts the others. */
export const some = (names: readonly string[], most: number): string =>
  names.slice(0, most).join(', ') + (names.length > most ? ` and ${names.length - most} more` : '');

/** Returns the warnings with which every output begins if it is not about a real account of AWS. */
export function notAwsNotes({ isDemo, accounts }: AwsReport): readonly string[] {
  const hosts = [...new Set(accounts.flatMap(({ otherHost }) => otherHost ?? []))];
  if (isDemo) return ['DEMO: this account is fictitious.'];
  return hosts.length === 0
    ? []
    : [
        `NOT AWS: ${some(hosts, 1)} is evaluated as if it were AWS. For a Lockholm server, use lockholm custody report.`,
      ];
}

export function scopeText({ accounts, at, keys, resources }: AwsReport): string {
  const regions = new Set(accounts.flatMap((account) => account.regions));
  const skipped = new Set(accounts.flatMap((account) => account.skipped));
  const who = accounts.length === 1 ? `Account ${accounts[0]?.id}` : count(accounts.length, 'account');
  const where = count(regions.size, 'Region') + (skipped.size > 0 ? ` (${skipped.size} not examined)` : '');
  return `${who}, ${where}, ${count(resources.length, 'resource')}, ${count(keys.length, 'key')}, ${at.slice(0, 10)}`;
}

/** Returns a sentence that describes `--only` and `--except`, or no sentence if neither was given. */
export function selectionNotes({ selection, resources }: AwsReport): readonly string[] {
  if (selection === undefined) return [];
  const parts = (['only', 'except'] as const).flatMap((word) =>
    selection[word].length > 0 ? `${word} ${selection[word].join(' or ')}` : [],
  );
  return [
    `Selected ${resources.length.toLocaleString('en-US')} of ${count(selection.of, 'resource')}: ${parts.join(', ')}.`,
  ];
}

export const answerText = ({ level }: AwsReport): string => (level ? levelText(level) : 'No data was found');

/** Returns the reason for the answer, in one or two sentences. */
export function answerReason({ level, resources }: AwsReport): string {
  const at = (wanted: Level) => resources.filter(({ possible }) => possible === wanted).length;
  const share = (wanted: Level) =>
    resources.length === 1
      ? 'the only resource'
      : `${at(wanted).toLocaleString('en-US')} of ${count(resources.length, 'resource')}`;
  if (level === undefined)
    return 'The examined Regions contain no resources of the types that this report covers.';
  if (level === 'permanently')
    return `For ${share(level)}, the key is in systems that AWS operates, or the data is not encrypted. AWS could read this data without your noticing.`;
  if (level === 'not-known')
    return resources.length > 0
      ? 'Not everything could be examined, so treat this answer as "Yes".'
      : 'No data was found. But there may be data that could not be examined, or data elsewhere that is encrypted under these keys.';
  return 'AWS cannot obtain the keys, but can use them until you revoke its access, and its services see the plaintext. Older data may be encrypted under other keys.';
}

export const dataText = ({ data }: AwsFinding, most: number): string =>
  data.length === 0
    ? ''
    : `Affected data: ${some(
        data.map(({ name }) => name),
        most,
      )}.`;

/** Describes a finding that is shown without the explanation of its kind. */
export const findingText = (finding: AwsFinding, most: number): string =>
  [
    finding.text,
    dataText(finding, most),
    finding.kind === 'exported-from-cloudhsm' && 'This is evidence, not proof.',
  ]
    .filter(Boolean)
    .join(' ');

/**
 * Returns the top-ranked finding, plus the first finding of definite public access, because public access is
 * urgent.
 */
export function topFindings({ findings }: AwsReport): readonly AwsFinding[] {
  const urgent = findings.find(({ kind, isDoubtful }) => kind === 'public' && !isDoubtful);
  return [...new Set([findings[0] ?? [], urgent ?? []].flat())];
}

/** Returns the recommended next step. Public access and data at risk of loss come before other findings. */
export function nextStep({ gaps, findings }: AwsReport): string {
  const isPublic = findings.some(({ kind, isDoubtful }) => kind === 'public' && !isDoubtful);
  const isAtRisk = findings.some(({ kind, due }) => kind === 'key-at-risk' && due !== undefined);
  if (isPublic && isAtRisk)
    return 'Remove the public access, unless it is intended. Then save the data that is at risk of loss.';
  if (isPublic) return findingRows.public.next;
  if (isAtRisk) return findingRows['key-at-risk'].next;
  const [first] = findings;
  if (first) return findingRows[first.kind].next;
  if (gaps.length > 0)
    return 'Fix the causes of the gaps, and run the report again. --print-policy lists the calls that must be allowed.';
  return 'The answer becomes "No" only if you encrypt the data before AWS receives it.';
}

/**
 * Summarizes the external access. The result is never "No", because not every means of access is examined.
 */
export function externalPrincipalsText(access: Access | undefined): string {
  if (access === undefined) return 'not examined';
  if (access.openings.length > 0) return 'found';
  return access.isComplete ? 'none found' : 'not known';
}

/** Groups gaps by their reason, the most frequent first. */
export const groupGaps = (
  gaps: readonly Gap[],
): readonly (readonly [reason: string, gaps: readonly Gap[]])[] =>
  [...Map.groupBy(gaps, ({ reason }) => reason)].sort(([, a], [, b]) => b.length - a.length);

/**
 * Returns the recommendation to migrate off AWS, or undefined if the report has no bucket and no customer
 * key.
 */
export function migrationText({ resources, keys }: AwsReport): string | undefined {
  const canMigrate =
    resources.some(({ kind }) => kind === 'S3 bucket') ||
    keys.some(({ protection, isDeleted }) => protection !== 'aws-managed' && !isDeleted);
  if (!canMigrate) return undefined;
  return `The strongest option for buckets and application keys is to migrate them to your own server, with ${MIGRATE_COMMAND}. Once the applications have also left AWS, AWS cannot read their new data.`;
}

export function changesTitle({ at, changes }: Comparison): string {
  const counts = [...Map.groupBy(changes, ({ change }) => change)].map(
    ([change, all]) => `${all.length} ${change}`,
  );
  return `Since ${at.slice(0, 10)}: ${counts.join(', ') || 'no change was found'}`;
}

export const changeText = ({ change, text }: Change): string =>
  `${change.charAt(0).toUpperCase()}${change.slice(1)}: ${text}`;
