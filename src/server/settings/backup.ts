/** The settings of the backup, and of the scrub that mends from it: docs/operations/backup-and-restore.md. */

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
    description: 'back up continuously to this repository, made by `lockholm backup init`',
    default: '',
    defaultText: 'none',
    parse: optionalFolderOrBucket,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('backupEndpoint', {
    takes: '<url>',
    description: 'the S3 store of a repository in a bucket, such as https://s3.eu-west-1.amazonaws.com',
    default: '',
    defaultText: 'none',
    parse: optionalEndpoint,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('backupRegion', {
    takes: '<name>',
    description: 'the Region of that bucket',
    default: '',
    defaultText: 'the one that the store names',
    parse: storeRegion,
    isObsolete: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('backupCa', {
    takes: '<file>',
    description: 'the certificates to trust for that store, PEM',
    default: '',
    defaultText: 'the usual public ones',
    parse: optionalPath,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('backupCredentials', {
    takes: '<file>',
    description: 'an AWS credentials file whose `[default]` may use that bucket',
    default: '',
    defaultText: 'AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
    parse: optionalPath,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('backupDays', {
    takes: '<days>',
    description: 'how far back the repository can restore; deleted data stays in it for a day longer',
    default: '7',
    parse: integer(0, 3_650),
    reloads: true,
    needsApproval: true,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('backupOutage', {
    takes: '<refuse|continue>',
    description: 'whether new key material is created while the repository cannot be written',
    default: 'refuse',
    parse: oneOf(['refuse', 'continue']),
    reloads: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: unsafeIf((saved) => saved === 'continue'),
  }),
  row('backupStopTimeout', {
    takes: '<seconds>',
    description: 'how long a stop may take to complete the backup; if that is not enough, it exits with 1',
    default: '120',
    parse: integer(1, 86_400),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('backupVolumeInterval', {
    takes: '<seconds>',
    description: 'how often the volumes that have changed are captured for the repository',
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
      'how often objects, the audit log and the backup are checked for damage; rows are checked daily',
    default: '30',
    parse: integer(1, 3_650),
    reloads: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('scrubBudget', {
    takes: '<size>',
    description: 'how much that check may read from each bucket in 30 days',
    default: '10GiB',
    parse: size('0', '1024TiB'),
    reloads: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
  row('loneSnapshots', {
    takes: '<folder>',
    description: 'the folder below which `lockholm backup create` may write',
    default: '',
    defaultText: 'none',
    parse: optionalPath,
    reloads: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
];

/** Returns what is wrong with these settings together. */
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

/** Returns undefined unless the repository is in a bucket. */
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
