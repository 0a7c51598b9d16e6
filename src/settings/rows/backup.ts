/**
 * Declares the settings of the backup, and of the scrub, a background check that finds damaged data and
 * repairs it from the backup. See docs/operations/backup-and-restore.md.
 */
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import { optionalEndpoint, optionalFolderOrBucket } from '../bucket.ts';
import { integer, oneOf, size, sizeText } from '../parsers.ts';
import { file, folder, setting, withPaths } from '../row.ts';

/** Returns the repository's folder as a list of one, or an empty list if the repository is not a folder. */
const localFolders = (backup: string | null): readonly string[] =>
  backup === null || isBucketUrl(backup) ? [] : [backup];

export const backupRows = {
  backup: withPaths({
    takes: '<folder|s3://bucket/prefix>',
    description: 'the repository for continuous backup, created by `lockholm backup init`',
    default: '',
    defaultText: 'none',
    parse: optionalFolderOrBucket,
    access: { write: localFolders },
    monitored: (backup) => localFolders(backup).map((path) => ({ id: 'backup', folder: path })),
    secret: 'collected',
    recoveryFiles: 'none',
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'fails' },
  }),
  allowSingleDisk: setting({
    takes: '<yes|no>',
    description:
      'for a test, accept that the backup or the recovery folder shares a disk with the data or the seal, so that losing that disk loses everything',
    default: 'no',
    parse: oneOf(['yes', 'no']),
    reloads: true,
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'harmless' },
  }),
  backupEndpoint: setting({
    takes: '<url>',
    description:
      'the S3 endpoint, if the backup repository is a bucket, such as https://s3.eu-west-1.amazonaws.com',
    default: '',
    defaultText: 'none',
    parse: optionalEndpoint,
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'fails' },
  }),
  backupCa: file({
    description: 'the CA certificates to trust for the backup endpoint (PEM)',
    defaultText: 'the public CAs',
    access: 'read',
    secret: 'public',
    isInRecoveryFolder: true,
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'fails' },
  }),
  backupCredentials: file({
    description: 'an AWS credentials file whose `[default]` profile can access the backup bucket',
    defaultText: 'AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
    access: 'read',
    secret: 'bucket-credentials',
    isSecretUsed: ({ backup }) => backup !== null && isBucketUrl(backup),
    isInRecoveryFolder: true,
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'fails' },
  }),
  backupDays: setting({
    takes: '<days>',
    description:
      'the retention period for point-in-time restore; deleted data stays in the repository for this period plus one day',
    default: '7',
    parse: integer(0, 3_650),
    reloads: true,
    needsApproval: true,
    isShared: false,
    restoredFrom: 'backup',
  }),
  backupOutage: setting({
    takes: '<refuse|continue>',
    description:
      'what to do with requests that create key material while the server cannot write to the backup repository: refuse them, or continue without a backup',
    default: 'refuse',
    parse: oneOf(['refuse', 'continue']),
    reloads: true,
    needsApproval: false,
    isShared: false,
    restoredFrom: 'backup',
  }),
  backupStopTimeout: setting({
    takes: '<seconds>',
    description:
      'how long a shutdown waits for the backup to complete; after that, the server exits with code 1',
    default: '120',
    parse: integer(1, 86_400),
    needsApproval: false,
    isShared: false,
    restoredFrom: 'backup',
  }),
  backupVolumeInterval: setting({
    takes: '<seconds>',
    description: 'how often changed volumes are backed up',
    default: '300',
    parse: integer(1, 86_400),
    reloads: true,
    needsApproval: false,
    isShared: false,
    restoredFrom: 'backup',
  }),
  scrubDays: setting({
    takes: '<days>',
    description:
      'how often objects, the audit log and the backup are checked for damage; database rows are checked daily',
    default: '30',
    parse: integer(1, 3_650),
    reloads: true,
    needsApproval: false,
    isShared: false,
    restoredFrom: 'backup',
  }),
  /** In bytes. */
  scrubBudget: setting({
    takes: '<size>',
    description:
      'how much data the scrub (the check for damage) may read from each external bucket in 30 days',
    default: '10GiB',
    parse: size('0', '1024TiB'),
    format: sizeText,
    reloads: true,
    needsApproval: false,
    isShared: false,
    restoredFrom: 'backup',
  }),
  onDemandBackups: folder({
    description: 'the folder in which `lockholm backup create` may write on-demand backups',
    access: 'write',
    monitoredAs: 'on-demand-backups',
    secret: 'collected',
    reloads: true,
    needsApproval: false,
    isShared: false,
    restoredFrom: { folder: 'harmless' },
  }),
};
