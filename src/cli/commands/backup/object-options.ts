/**
 * The `--objects` options of a restore, which name the external bucket that receives the content of objects.
 * They have the same names as the server's settings.
 */

import { resolve } from 'node:path';
import { messageOf } from '@lockholm/base/errors';
import { NO_PROXIES, type Proxies } from '@lockholm/base/net/proxy';
import {
  type BucketSettings,
  isBucketUrl,
  parseBucketUrl,
  parseEndpoint,
} from '@lockholm/platform/bucket/settings';
import { InvalidArgumentError } from 'commander';
import { Failure } from '../../terminal/failure.ts';
import { type OptionsOf, optionGroup } from '../../terminal/options.ts';
import { quoteForShell } from '../../terminal/output.ts';
import { parsePath } from '../../terminal/path-argument.ts';

function requireBucketUrl(given: string): string {
  if (!isBucketUrl(given)) throw new InvalidArgumentError('Give s3://BUCKET/PREFIX.');
  return given;
}

export const addObjectOptions = optionGroup((command) =>
  command
    .option('--objects <url>', 'restore object content into this unused s3://BUCKET/PREFIX', requireBucketUrl)
    .option('--objects-endpoint <url>', 'the S3 endpoint for --objects')
    .option('--objects-ca <file>', 'the CA certificates to trust for that endpoint (PEM)', parsePath)
    .option(
      '--objects-credentials <file>',
      'an AWS credentials file with the access key for --objects',
      parsePath,
    ),
);

export type ObjectOptions = OptionsOf<typeof addObjectOptions>;

/** Returns the bucket to fill, if any. Throws a Failure if its options are incomplete or invalid. */
export function objectBucketOf(options: ObjectOptions, proxies: Proxies): BucketSettings | undefined {
  const { objects = '', objectsEndpoint, objectsCa, objectsCredentials } = options;
  if (objects === '' && objectsEndpoint === undefined) return undefined;
  if (!isBucketUrl(objects) || objectsEndpoint === undefined || objectsCredentials === undefined)
    throw new Failure(
      'To fill a bucket, give --objects s3://BUCKET/PREFIX, --objects-endpoint and --objects-credentials.',
    );
  try {
    return {
      url: parseBucketUrl(objects).url,
      endpoint: parseEndpoint(objectsEndpoint),
      ca: objectsCa === undefined ? null : resolve(objectsCa),
      credentials: resolve(objectsCredentials),
      proxies,
    };
  } catch (error) {
    throw new Failure(`--objects or --objects-endpoint is not valid. Expected: ${messageOf(error)}.`);
  }
}

/** Returns the flags with which the restored server finds its bucket, each with a leading space. */
export function objectFlags(options: ObjectOptions): string {
  const { url, ...access } = objectBucketOf(options, NO_PROXIES) ?? {};
  if (url === undefined) return '';
  const flags = Object.entries(access).flatMap(([name, value]) =>
    typeof value === 'string' ? [` --objects-${name} ${quoteForShell(value)}`] : [],
  );
  return ` --objects ${url}${flags.join('')}`;
}
