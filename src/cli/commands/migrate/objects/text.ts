/** Formats the plan and the result of `lockholm migrate objects`. Key names from the source are escaped. */
import { backupBytesOf } from '@lockholm/base/aws/bulk-work';
import { printable, unpadded } from '@lockholm/base/text/printable';
import type { CopyJob } from '@lockholm/migration/copier/contract';
import type { Risk, Survey, SyncResult } from '@lockholm/migration/copier/sync';
import { readableSize } from '../../../terminal/progress.ts';

type Buckets = Omit<CopyJob, 'report' | 'onCopied'>;

const totalsText = ({ versions, markers, bytes }: SyncResult['copied']): string =>
  `versions: ${versions}, delete markers: ${markers}; ${readableSize(bytes)}`;

export function planLines(job: Buckets, plan: Survey): readonly string[] {
  const { sourceBucket, destinationBucket, prefix } = job;
  const hostOf = ({ url }: Buckets['sourceEndpoint']) => url?.host ?? 'AWS';
  const ifAny = (count: number, label: string) => (count > 0 ? [`${label}: ${count}.`] : []);
  return [
    printable(
      `From s3://${sourceBucket}/${prefix} at ${hostOf(job.sourceEndpoint)} to s3://${destinationBucket}/${prefix} at ${hostOf(job.destinationEndpoint)}.`,
    ),
    `Selected objects: ${plan.objects}. To copy: ${totalsText(plan)}.`,
    ...ifAny(
      plan.replacements,
      'Earlier copies that changed objects replace, because the bucket keeps no versions',
    ),
    ...ifAny(plan.updates, 'Copies whose tags or locks are to be updated'),
    ...(plan.versions > 0 ? copyLines(plan) : []),
    ...plan.unusedMappings.map(
      (key) => `Note: No selected object uses the key ${printable(key)} of --map-key.`,
    ),
  ];
}

const copyLines = ({ encryption, bytes, versions }: Survey): readonly string[] => [
  'Encryption at the source, and here:',
  ...encryption.map(
    (each) => `  ${unpadded(each.source)} -> ${printable(each.destination)} (versions: ${each.versions})`,
  ),
  'Encryption contexts are not copied, nor are ACLs and policies. The policies here decide who can read the copies.',
  `The server’s backup, if it has one, needs about ${readableSize(backupBytesOf(bytes, versions))} more.`,
];

const WARNINGS: Readonly<Record<Risk, string>> = {
  'merges-keys':
    'Several KMS keys become one, so key policies no longer separate their objects. To keep them apart, use --map-key.',
  'loses-key':
    'Objects lose their KMS key, so no key policy protects their copies. To give them a key, use --map-key.',
  'gains-key':
    'Objects gain the bucket’s default KMS key, so their copies become unreadable if that key is disabled or deleted.',
};

/** Returns the effects of a plan that the user must confirm. */
export const warningLines = ({ risks, deletions }: Survey): readonly string[] => [
  ...risks.map((risk) => `Warning: ${WARNINGS[risk]}`),
  ...(deletions > 0
    ? [`Warning: Versions and delete markers to delete permanently here: ${deletions}.`]
    : []),
];

export const resultLine = ({ copied, deleted, updated }: SyncResult): string =>
  `Copied ${totalsText(copied)}. Updated: ${updated}. Deleted: ${deleted}.`;

/** Every run shows this note, because finding annotations would cost another request for each version. */
export const ANNOTATIONS_NOTE =
  'S3 annotations are not copied, and were not looked for. If objects have any, save them before you retire the source.';

export function conclusionOf(
  { destinationBucket }: Buckets,
  { objects }: Survey,
  { withoutDigest }: SyncResult,
  { dryrun, isIncomplete }: { readonly dryrun: boolean; readonly isIncomplete: boolean },
): string {
  if (dryrun) return 'This was a dry run. Nothing was changed.';
  if (isIncomplete) return 'The copy is not complete. Follow the advice above, and run the command again.';
  if (objects === 0)
    return 'The source lists no selected objects. Check the bucket, the prefix and the patterns.';
  return [
    `The selected objects that the source lists are in s3://${destinationBucket}.`,
    `Objects whose content could not be compared with a digest from the source: ${withoutDigest}.`,
    'Before you retire the source, compare the content with an independent tool, such as rclone check --download.',
  ].join('\n');
}
