/** Where a bucket is and how to reach it. Only `proxies` may contain a secret. */

import type { Proxies } from '../../../base/net/proxy.ts';
import { BucketError } from './errors.ts';

export interface BucketSettings {
  /** `s3://BUCKET` or `s3://BUCKET/PREFIX`. */
  readonly url: string;
  /** The store's origin, such as `https://s3.eu-west-1.amazonaws.com`. Requests are path-style. */
  readonly endpoint: string;
  /** If null, the Region in the credentials file or us-east-1 is tried, until the store names another. */
  readonly region: string | null;
  /** A PEM file with the certificates to trust instead of the system's. */
  readonly ca: string | null;
  /**
   * An AWS credentials file, whose `[default]` is used. If null, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
   * are.
   */
  readonly credentials: string | null;
  readonly proxies: Proxies;
}

export const isBucketUrl = (text: string): boolean => text.startsWith('s3://');

/** Other stores name their Regions freely, such as `auto` or `garage`. */
export const isStoreRegion = (name: unknown): name is string =>
  typeof name === 'string' && /^[\w-]{1,64}$/.test(name);

/** Splits a URL. `prefix` is empty or ends in a slash, and `url` is the canonical form. Throws `refused`. */
export function parseBucketUrl(text: string): { bucket: string; prefix: string; url: string } {
  const [bucket = '', ...names] = text.slice('s3://'.length).replace(/\/$/, '').split('/');
  const isName = (name: string) => /^[\w-][\w.-]{0,127}$/.test(name);
  if (!isBucketUrl(text) || !/^[a-z0-9][a-z0-9.-]{2,62}$/.test(bucket) || !names.every(isName))
    throw new BucketError('refused', 's3://BUCKET/PREFIX, with letters, digits, ".", "_" and "-" in names');
  const prefix = names.map((name) => `${name}/`).join('');
  return { bucket, prefix, url: `s3://${[bucket, ...names].join('/')}` };
}

/** Returns the origin of an endpoint. Throws `refused` if it has anything else, such as a password. */
export function parseEndpoint(text: string): string {
  const url = URL.parse(text);
  if (url === null || !['http:', 'https:'].includes(url.protocol) || url.href !== `${url.origin}/`)
    throw new BucketError('refused', 'http://HOST:PORT or https://HOST:PORT, without a path');
  return url.origin;
}

/** The variables that a process needs if the settings name no credentials file. */
export const CREDENTIAL_VARIABLES = ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY', 'AWS_SESSION_TOKEN'];
