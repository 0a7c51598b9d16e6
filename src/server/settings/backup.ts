/**
 * Defines the settings of the backup, and of the scrub, a background check that finds damaged data and
 * repairs it from the backup. See docs/operations/backup-and-restore.md.
 *
 * Each `row` defines one setting. `needsApproval` says whether a change needs multi-party approval, and
 * `isShared` whether all nodes use one value. `ifOutdated` is the effect of restoring the server with an old
 * value.
 */

import { proxiesIn } from '../../base/net/proxy.ts';
import { type BucketSettings, isBucketUrl } from '../platform/bucket/settings.ts';
import { optionalEndpoint, optionalFolderOrBucket, storeRegion } from './bucket.ts';
import { unsafeIf } from './outdated.ts';
import { integer, oneOf, optionalPath, size } from './parsers.ts';
import { row, type SettingRow } from './row.ts';
import type { Settings } from './values.ts';

export const backupRows: readonly SettingRow[] = [
  row('backup', {
    takes: '<folder|s3://bucket/prefix>',
    description: 'the repository for continuous backup, created by `lockholm backup init`',
    default: '',
    defaultText: 'none',
    parse: optionalFolderOrBucket,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('backupEndpoint', {
    takes: '<url>',
    description:
      'the S3 endpoint, if the backup repository is a bucket, such as https://s3.eu-west-1.amazonaws.com',
    default: '',
    defaultText: 'none',
    parse: optionalEndpoint,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('backupRegion', {
    takes: '<name>',
    description: 'the Region of the backup bucket',
    default: '',
    defaultText: 'the Region that the endpoint reports',
    parse: storeRegion,
    isObsolete: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('backupCa', {
    takes: '<file>',
    description: 'the CA certificates to trust for the backup endpoint (PEM)',
    default: '',
    defaultText: 'the public CAs',
    parse: optionalPath,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('backupCredentials', {
    takes: '<file>',
    description: 'an AWS credentials file whose `[default]` profile can access the backup bucket',
    default: '',
    defaultText: 'AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
    parse: optionalPath,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('backupDays', {
    takes: '<days>',
    description:
      'the retention period for point-in-time restore; deleted data stays in the repository for this period plus one day',
    default: '7',
    parse: integer(0, 3_650),
    reloads: true,
    needsApproval: true,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('backupOutage', {
    takes: '<refuse|continue>',
    description:
      'what to do with requests that create key material while the server cannot write to the backup repository: refuse them, or continue without a backup',
    default: 'refuse',
    parse: oneOf(['refuse', 'continue']),
    reloads: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: unsafeIf((saved) => saved === 'continue'),
  }),
  row('backupStopTimeout', {
    takes: '<seconds>',
    description:
      'how long a shutdown waits for the backup to complete; after that, the server exits with code 1',
    default: '120',
    parse: integer(1, 86_400),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('backupVolumeInterval', {
    takes: '<seconds>',
    description: 'how often changed volumes are backed up',
    default: '300',
    parse: integer(1, 86_400),
    reloads: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('scrubDays', {
    takes: '<days>',
    description:
      'how often objects, the audit log and the backup are checked for damage; database rows are checked daily',
    default: '30',
    parse: integer(1, 3_650),
    reloads: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('scrubBudget', {
    takes: '<size>',
    description:
      'how much data the scrub (the check for damage) may read from each external bucket in 30 days',
    default: '10GiB',
    parse: size('0', '1024TiB'),
    reloads: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('onDemandBackups', {
    storedKey: 'lone-snapshots',
    takes: '<folder>',
    description: 'the folder in which `lockholm backup create` may write on-demand backups',
    default: '',
    defaultText: 'none',
    parse: optionalPath,
    reloads: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
];

/** Returns a message for each invalid combination of these settings. */
export function backupSettingProblems({
  backup,
  backupEndpoint,
  objects,
  objectsEndpoint,
}: Settings): readonly string[] {
  if (!backup || !isBucketUrl(backup)) return [];
  if (backupEndpoint === null)
    return [`backup-endpoint must name the store of ${backup}, such as https://s3.eu-west-1.amazonaws.com`];
  const overlaps = `${backup}/`.startsWith(`${objects}/`) || `${objects}/`.startsWith(`${backup}/`);
  return overlaps && backupEndpoint === objectsEndpoint
    ? ['backup and objects need separate prefixes, and are best kept in separate stores']
    : [];
}

/**
 * Returns the connection settings of the backup repository's bucket, or undefined if it is not in a bucket.
 */
export function backupBucket(settings: Settings): BucketSettings | undefined {
  const {
    backup: url,
    backupEndpoint: endpoint,
    backupRegion: region,
    backupCa: ca,
    backupCredentials: credentials,
  } = settings;
  return url !== null && endpoint !== null && isBucketUrl(url)
    ? { url, endpoint, region, ca, credentials, proxies: proxiesIn(settings) }
    : undefined;
}
