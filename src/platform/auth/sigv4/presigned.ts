/**
 * Parses the Signature Version 4 parameters of presigned URLs ("Authenticating requests: using query
 * parameters"). A URL is valid for X-Amz-Expires seconds from its date, and at most seven days.
 */
import { ServiceError } from '@lockholm/base/errors';
import { HttpHead } from '@lockholm/base/net/http-head';
import { ALGORITHM, type ParsedAuthorization, parseAuthorization } from './authorization.ts';
import { type SignatureTime, SKEW_MS, signatureTime } from './time.ts';

export interface Presigned extends ParsedAuthorization {
  /** The request as it was signed: without the signature. */
  readonly head: HttpHead;
  readonly time: SignatureTime;
  readonly sessionToken: string | undefined;
}

const MAX_SECONDS = 604_800;
const names = ['Algorithm', 'Credential', 'Date', 'Expires', 'SignedHeaders', 'Signature'] as const;
const SIGNATURE = /(?:^|&)X-Amz-Signature=[^&]*/;

/** Whether the request has X-Amz-Algorithm in its query and no Authorization header. */
export const isPresigned = (head: HttpHead): boolean =>
  head.get('authorization') === undefined && /(?:^|&)X-Amz-Algorithm=/.test(head.query);

/** Parses the query and checks its expiry, but not the signature. Throws ServiceError with S3's wording. */
export function parsePresigned(head: HttpHead, now: number): Presigned {
  const query = new URLSearchParams(head.query.replaceAll('+', '%2B'));
  const given = Object.fromEntries(names.map((name) => [name, query.getAll(`X-Amz-${name}`)]));
  const one = (name: (typeof names)[number]): string => {
    const [value, ...more] = given[name] ?? [];
    if (value === undefined || more.length > 0) throw malformed(`requires one 'X-Amz-${name}' parameter`);
    return value;
  };
  if (one('Algorithm') !== ALGORITHM) throw malformed('only supports AWS4-HMAC-SHA256');
  const time = signatureTime(new HttpHead('GET', '/', ['x-amz-date', one('Date')], ''));
  if (time === undefined) throw malformed('requires a date');
  // Only S3 requires an expiry. Without an expiry, a URL is valid for as long as a signature in a header.
  const hasExpiry = query.has('X-Amz-Expires') || one('Credential').includes('/s3/');
  checkLifetime(time, hasExpiry ? one('Expires') : String(SKEW_MS / 1000), now);
  const header =
    `${ALGORITHM} Credential=${one('Credential')}, SignedHeaders=${one('SignedHeaders')}, ` +
    `Signature=${one('Signature')}`;
  const unsigned = head.query.replace(SIGNATURE, '').replace(/^&/, '');
  const lines = head.names.flatMap((name, i) => [name, head.values[i] ?? '']);
  return {
    ...parseAuthorization(header, true),
    head: new HttpHead(head.method, `${head.path}?${unsigned}`, lines, head.sourceIp),
    time,
    sessionToken: query.get('X-Amz-Security-Token') ?? undefined,
  };
}

function checkLifetime(time: SignatureTime, expires: string, now: number): void {
  const seconds = /^[0-9]{1,6}$/.test(expires) ? Number(expires) : Number.NaN;
  if (!(seconds >= 1 && seconds <= MAX_SECONDS))
    throw malformed('X-Amz-Expires must be a number of seconds from 1 to 604800');
  if (now > time.ms + seconds * 1000) throw new ServiceError('AccessDeniedException', 'Request has expired');
  if (now < time.ms - SKEW_MS) throw new ServiceError('AccessDeniedException', 'Request is not valid yet');
}

const malformed = (what: string): ServiceError =>
  new ServiceError('AuthorizationQueryParametersError', `Query-string authentication version 4 ${what}.`);
