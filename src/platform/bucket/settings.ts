/**
 * The settings that locate a bucket in an external S3 store, and their parsers. Of these settings, only
 * `proxies` may contain a secret.
 */

import type { Proxies } from '@lockholm/base/net/proxy';
import { BucketError } from './errors.ts';

export interface BucketSettings {
  /** `s3://BUCKET` or `s3://BUCKET/PREFIX`. */
  readonly url: string;
  /** The store's origin, such as `https://s3.eu-west-1.amazonaws.com`. Requests are path-style. */
  readonly endpoint: string;
  /** A PEM file with the certificates to trust instead of the system's. */
  readonly ca: string | null;
  /**
   * The path of an AWS credentials file, whose `[default]` profile is used. If null, the credentials come
   * from the environment variables in `CREDENTIAL_VARIABLES`.
   */
  readonly credentials: string | null;
  readonly proxies: Proxies;
}

export const isBucketUrl = (text: string): boolean => text.startsWith('s3://');

/**
 * Whether the name can be a Region. The check is loose, because other stores use names like `auto` or
 * `garage`.
 */
export const isStoreRegion = (name: unknown): name is string =>
  typeof name === 'string' && /^[\w-]{1,64}$/.test(name);

/**
 * Splits an `s3://BUCKET/PREFIX` URL.
 *
 * @returns The bucket, the prefix (empty or with a final slash), and the URL in canonical form.
 * @throws BucketError `refused`, whose message is the expected format.
 */
export function parseBucketUrl(text: string): { bucket: string; prefix: string; url: string } {
  const [bucket = '', ...names] = text.slice('s3://'.length).replace(/\/$/, '').split('/');
  const isName = (name: string) => /^[\w-][\w.-]{0,127}$/.test(name);
  if (!isBucketUrl(text) || !/^[a-z0-9][a-z0-9.-]{2,62}$/.test(bucket) || !names.every(isName))
    throw new BucketError('refused', 's3://BUCKET/PREFIX, with letters, digits, ".", "_" and "-" in names');
  const prefix = names.map((name) => `${name}/`).join('');
  return { bucket, prefix, url: `s3://${[bucket, ...names].join('/')}` };
}

/**
 * Returns the origin of an HTTP or HTTPS endpoint.
 *
 * @throws BucketError `refused` if the URL contains anything else, such as a path or a password.
 */
export function parseEndpoint(text: string): string {
  const url = URL.parse(text);
  if (url === null || !['http:', 'https:'].includes(url.protocol) || url.href !== `${url.origin}/`)
    throw new BucketError('refused', 'http://HOST:PORT or https://HOST:PORT, without a path');
  return url.origin;
}

/** The environment variables that supply the credentials if the settings specify no credentials file. */
export const CREDENTIAL_VARIABLES = ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY', 'AWS_SESSION_TOKEN'];
