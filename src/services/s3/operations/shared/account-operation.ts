/**
 * Operations on an account instead of a bucket, which clients call "S3 Control". Their paths begin with the version of
 * that API, and a header names the account.
 */
import type { HttpHead } from '../../../../core/http-head.ts';
import type { S3Operation } from '../../operation.ts';
import type { RequestTarget } from './request.ts';

const VERSION = '/v20180820/';
export const ACCOUNT_ID = 'x-amz-account-id';
export const PUBLIC_ACCESS_BLOCK = 'configuration/publicAccessBlock';

/** Returns the routing fields of an S3 Control operation. `path` is the part after the API version. */
export const accountOperation = (path: string): Pick<S3Operation, 'on' | 'marker' | 'headers'> => ({
  on: 'account',
  marker: [path],
  headers: { [ACCOUNT_ID]: 'any' },
});

/**
 * Returns the target of an S3 Control request, or undefined for other requests. The path alone is not enough, because a
 * bucket may be named like the API version.
 */
export function accountRequest(head: HttpHead): RequestTarget | undefined {
  if (!head.path.startsWith(VERSION) || head.get(ACCOUNT_ID) === undefined) return undefined;
  return {
    on: 'account',
    bucket: '',
    encodedKey: '',
    query: new Map([[head.path.slice(VERSION.length), '']]),
  };
}
