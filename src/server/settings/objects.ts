/**
 * Defines the settings that put the content of objects in a bucket of an external S3 service. Each `row` is
 * one setting, and its `ifOutdated` states how an old value would affect a restore of the server.
 */
import { isBucketUrl } from '../platform/bucket/settings.ts';
import { optionalEndpoint, optionalFolderOrBucket, storeRegion } from './bucket.ts';
import { isSooner, unsafeIf } from './outdated.ts';
import { integer, optionalPath, size } from './parsers.ts';
import { NotAllowed } from './problems.ts';
import { row, type SettingRow } from './row.ts';
import type { Settings } from './values.ts';

/** The default of `objects-grace-days`. */
const DEFAULT_GRACE_DAYS = 30;

export const objectRows: readonly SettingRow[] = [
  row('objects', {
    takes: '<url>',
    description: 'store encrypted object content in an external S3 bucket: s3://BUCKET/PREFIX',
    default: '',
    defaultText: 'the data folder',
    parse(raw, folder) {
      if (raw === '' || isBucketUrl(String(raw))) return optionalFolderOrBucket(raw, folder);
      throw new NotAllowed('s3://BUCKET/PREFIX');
    },
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('objectsEndpoint', {
    takes: '<url>',
    description: 'the S3 endpoint for --objects, such as https://s3.eu-west-1.amazonaws.com',
    default: '',
    defaultText: 'none',
    parse: optionalEndpoint,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('objectsRegion', {
    takes: '<name>',
    description: 'the Region of the bucket for --objects',
    default: '',
    defaultText: 'the Region that the endpoint reports',
    parse: storeRegion,
    isObsolete: true,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('objectsCa', {
    takes: '<file>',
    description: 'the CA certificates to trust for --objects-endpoint (PEM)',
    default: '',
    defaultText: 'the public CAs',
    parse: optionalPath,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('objectsCredentials', {
    takes: '<file>',
    description: 'an AWS credentials file whose [default] profile can access the bucket for --objects',
    default: '',
    defaultText: 'none',
    parse: optionalPath,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'fails',
  }),
  row('objectsGraceDays', {
    takes: '<days>',
    description: 'how long the content of deleted objects stays in the bucket for --objects',
    default: String(DEFAULT_GRACE_DAYS),
    parse: integer(1, 3_650),
    needsApproval: true,
    isShared: false,
    ifOutdated: unsafeIf(isSooner),
  }),
  row('objectsUploadMemory', {
    takes: '<size>',
    description: 'the memory for buffering uploads to the external bucket',
    default: '128MiB',
    parse: size('64MiB', '64GiB'),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'harmless',
  }),
];

/** Returns a message for each invalid combination of these settings. */
export function objectProblems(settings: Settings): readonly string[] {
  const { objects, objectsEndpoint, objectsCredentials, dev, devOpen, data, store } = settings;
  if (!objects) return objectsEndpoint ? ['objects-endpoint needs objects, such as s3://BUCKET/PREFIX'] : [];
  return [
    ...(objectsEndpoint === null ? ['objects needs objects-endpoint, the address of the store'] : []),
    // The credentials must be in a file. Environment variables would have to be passed to the API process,
    // and could not be replaced without a restart.
    ...(objectsCredentials === null ? ['objects needs objects-credentials, an AWS credentials file'] : []),
    ...(dev || devOpen || (data === ':memory:' && store === null)
      ? ['objects cannot be combined with dev or a temporary data folder, which would leave content behind']
      : []),
  ];
}
