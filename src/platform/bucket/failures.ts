/** Describes the failed attempts of transport.ts, with advice for the operator. */
import type { IncomingMessage } from 'node:http';
import { describeUnexpected } from '@lockholm/base/aws/evidence';
import { asConnectionError } from '@lockholm/base/net/connection-error';
import { printable } from '@lockholm/base/text/printable';

/** Returns the error for a reply without evidence. It is no BucketError, so the request is retried. */
export const unexpected = ({ statusCode = 0 }: IncomingMessage): Error =>
  new Error(`${describeUnexpected(statusCode)}. ${adviceFor(statusCode, '')}`.trim());

export const stalled = (): Error => new Error('the store stalled');

/** Describes a failed attempt. */
export function reasonOf(error: unknown): string {
  const { code, message } = asConnectionError(error);
  return code === 'EUNTRUSTED'
    ? 'its certificate is not from a trusted authority; add its CA to the system trust store, or name it with --objects-ca or --backup-ca'
    : printable(message);
}

export function adviceFor(status: number, code: string): string {
  if (status === 400 && code === '')
    return 'Check that the endpoint is an S3 store, and whether it needs https://.';
  if (status === 407) return 'Check the user name and password in the URL of the proxy.';
  if (code === 'NoSuchBucket') return 'Create the bucket first.';
  if (code === 'RequestTimeTooSkewed') return 'Check the clocks of both machines.';
  if (status === 401 || status === 403) return 'Check the credentials and their permissions.';
  return (status >= 300 && status < 400) || code === 'AuthorizationHeaderMalformed'
    ? 'Check the endpoint and the Region, which you can set as `region` in the credentials file.'
    : '';
}
